"""Run storage: locating, locking and downloading run directories."""

folder: run # also play against past snapshots, stored in the run directory

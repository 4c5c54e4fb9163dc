"""Code that builds parts of the manual."""

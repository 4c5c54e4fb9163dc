"""Optional fast paths: CPU kernels for the built-in networks, and CUDA graphs."""

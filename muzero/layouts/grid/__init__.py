"""The layout of one player on a grid of cells or tiles."""

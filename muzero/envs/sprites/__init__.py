"""Reads screens of flat colours as tables of tracked objects. See docs/sprites.md."""

"""Reads screens of flat colours as tables of tracked objects. See docs/one_player.md."""

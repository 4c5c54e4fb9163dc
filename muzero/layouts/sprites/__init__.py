"""The layout of one player on a screen of flat colours, which is read as moving objects."""

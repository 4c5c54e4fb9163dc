"""OpenSpiel games. Code that knows a particular game is in `games/`."""

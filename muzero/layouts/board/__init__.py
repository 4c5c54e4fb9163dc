"""The layout of two players who move on the squares of a board."""

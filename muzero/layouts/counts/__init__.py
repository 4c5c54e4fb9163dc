"""The layout of two players whose position is a list of counts."""

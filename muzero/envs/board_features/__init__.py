"""Input planes (`env.encoding=features`) and final ownership of Go and Othello."""

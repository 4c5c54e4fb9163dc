"""The Go Text Protocol (GTP), version 2, for Go, Othello and Hex."""

# Two players: pairs of games with sides swapped.
opponents: [random]
games: 100
max_opening_moves: 4

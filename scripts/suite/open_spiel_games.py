"""Every two-player, perfect-information game of OpenSpiel, on boards of up to 11x11 squares."""

GAMES = (
    *("amazons", "antichess", "backgammon", "banqi", "breakthrough", "checkers", "chess"),
    *("chinese_checkers", "clobber", "connect_four", "crazyhouse", "cursor_go(board_size=9)"),
    *("dots_and_boxes", "einstein_wurfelt_nicht", "go(board_size=9)", "gomoku(size=11)"),
    *("havannah(board_size=6)", "hex", "hive(board_size=5)", "lines_of_action", "maedn"),
    *("mancala", "mnk(m=9,n=9)", "nim", "nine_mens_morris", "othello", "oware", "pentago", "pig"),
    *("quoridor", "shogi", "tic_tac_toe", "twixt", "ultimate_tic_tac_toe", "xiangqi"),
    *("y(board_size=11)", "yacht"),
)
"""A game has its default parameters, unless those give it a larger board."""

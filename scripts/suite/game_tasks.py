"""The groups of games for several players.

Settings may have been chosen on any group whose comment does not rule that out.
"""

from dataclasses import replace

from suite import open_spiel_games, scoring
from suite.agents import nfsp_leduc
from suite.compute import COMPUTE
from suite.dice import DICE_GAMES
from suite.papers import PAPERS
from suite.plain import against_plain, plain
from suite.task import Agent, Task
from suite.yardstick import controlled_match, controls_only

_GOOFSPIEL = "goofspiel(num_cards=4,imp_info=True,points_order=descending)"
_DYNAMICS = {name: f"search.dynamics={name}" for name in ("learned", "rules")}


def _game(game: str) -> Task:
    settings = f"env=open_spiel env.game='{game}' evaluation=none"
    return Task(settings, scoring.matches, _DYNAMICS, minutes=10, episodes=100, seeds=(1, 2))


def _controlled(env: str, minutes: float, seeds: tuple[int, ...]) -> Task:
    agents: dict[str, Agent] = {"muzero": "", **_DYNAMICS}
    agents |= {"plain": plain, "controls": controls_only}
    task = Task(f"{env} evaluation=none", controlled_match, agents, minutes=minutes, episodes=40)
    return replace(task, seeds=seeds, tournament=against_plain, default_agents=("muzero",))


def _short_game(game: str) -> Task:
    return _controlled(f"env=open_spiel env.game='{game}'", 5, (3,))


def _gym_game(env_id: str, seeds: tuple[int, ...] = (3,)) -> Task:
    return _controlled(f"env=gym env.id=suite.{env_id}", 10, seeds)


def _own_game(name: str) -> Task:
    forms = {form: f"+env.kwargs.form={form}" for form in ("written", "flat", "prepared")}
    settings = f"env=gym env.id=suite.own_games:Suite{name}-v0 evaluation=none"
    task = Task(settings, scoring.compiled_matches, forms, minutes=2, episodes=100, seeds=(1, 2))
    return replace(task, tournament=scoring.against_prepared)


def _few_moves(game: str) -> Task:
    settings = f"env=open_spiel env.game='{game}' evaluation=none"
    variants = {"reanalyze": "", "reference": "reanalyze=off"}
    task = Task(settings, scoring.matches, variants, steps=30_000, episodes=100, seeds=(1, 2))
    return replace(task, tournament=scoring.against_reference)


def _against_recipe(recipe: str, game: str, minutes: float) -> Task:
    agents = {"derived": f"env=open_spiel env.game='{game}'", "reference": f"experiment={recipe}"}
    task = Task("evaluation=none", scoring.matches, agents, minutes=minutes, episodes=100)
    return replace(task, seeds=(1,), tournament=scoring.against_reference)


def _seats(settings: str, agent: Agent = "") -> Task:
    return Task(f"{settings} evaluation.interval=0", scoring.seats, {"seats": agent}, minutes=5)


GAME_GROUPS: dict[str, dict[str, Task]] = {
    "games": {
        "Y": _game("y(board_size=7)"),
        "Breakthrough": _game("breakthrough(rows=6,columns=6)"),
        "Pentago": _game("pentago"),
        "Clobber": _game("clobber"),
        "Mancala": _game("mancala"),
    },
    "long_games": {
        "UltimateTicTacToe": _game("ultimate_tic_tac_toe"),
        "Pig": _game("pig"),
        "Checkers": _game("checkers"),
        "Morris": _game("nine_mens_morris"),
        "EinStein": _game("einstein_wurfelt_nicht"),
        "Amazons": _game("amazons(board_size=6)"),
    },
    # No setting may be chosen on these.
    "unseen_games": {
        "Havannah": _game("havannah(board_size=4)"),
        "Oware": _game("oware"),
    },
    "unseen_long_games": {
        "Othello": _game("othello"),
        "Quoridor": _game("quoridor(board_size=5)"),
    },
    "open_spiel": {game.partition("(")[0]: _short_game(game) for game in open_spiel_games.GAMES},
    "own_games": {name: _own_game(name) for name in ("Pente", "Towers", "Dots")},
    "hard_games": {
        "Quarto": _gym_game("hard_games.quarto:SuiteQuarto-v0", (3, 4)),
        "Corners": _gym_game("hard_games.corners:SuiteCorners-v0", (3, 4)),
        "CantStop": _gym_game("hard_games.cant_stop:SuiteCantStop-v0", (3, 4)),
        "ShortPig": _gym_game("hard_games.pig:SuitePig-v0", (3, 4)),
    },
    "dice_games": DICE_GAMES,
    # They were held out until their first runs, which have since informed changes.
    "held_out_games": {
        "Ur": _gym_game("held_out.ur:Ur-v0"),
        "Knucklebones": _gym_game("held_out.knucklebones:Knucklebones-v0"),
        "MartianDice": _gym_game("held_out.martian_dice:MartianDice-v0"),
        "CribbageSquares": _gym_game("held_out.cribbage_squares:CribbageSquares-v0"),
        "Pylos": _gym_game("held_out.pylos:Pylos-v0"),
        "Yavalath": _gym_game("held_out.yavalath:Yavalath-v0"),
        "PaperSoccer": _gym_game("held_out.paper_soccer:PaperSoccer-v0"),
        "Onitama": _gym_game("held_out.onitama:Onitama-v0"),
        "Konane": _gym_game("held_out.konane:Konane-v0"),
        "Brandubh": _gym_game("held_out.brandubh:Brandubh-v0"),
    },
    # No setting may be chosen on these, and no detector may be written for them. Kamisado informed
    # the match of the learned model, and ThatsMyFish how one-hot lists are folded. Those two,
    # BaghChal, Coloretto, Kingdomino and Quixo have screened settings that were not adopted.
    "fresh_games": {
        "BaghChal": _gym_game("fresh.bagh_chal:BaghChal-v0"),
        "Coloretto": _gym_game("fresh.coloretto:Coloretto-v0"),
        "Fanorona": _gym_game("fresh.fanorona:Fanorona-v0"),
        "Kamisado": _gym_game("fresh.kamisado:Kamisado-v0"),
        "Kingdomino": _gym_game("fresh.kingdomino:Kingdomino-v0"),
        "Neutron": _gym_game("fresh.neutron:Neutron-v0"),
        "Quixo": _gym_game("fresh.quixo:Quixo-v0"),
        "Qwixx": _gym_game("fresh.qwixx:Qwixx-v0"),
        "Sim": _gym_game("fresh.sim:Sim-v0"),
        "ThatsMyFish": _gym_game("fresh.thats_my_fish:ThatsMyFish-v0"),
    },
    "few_moves": {
        "ConnectFourMoves": _few_moves("connect_four"),
        "BreakthroughMoves": _few_moves("breakthrough(rows=6,columns=6)"),
    },
    "longer_runs": {"ConnectFour": _game("connect_four")},
    "compute": COMPUTE,
    "papers": PAPERS,
    "small_boards": {"Hex": _game("hex(board_size=5)"), "SmallGo": _game("go(board_size=5)")},
    "board_recipes": {
        "GoRecipe": _against_recipe("go_7x7", "go(board_size=7,komi=9.0)", 5),
        "OthelloRecipe": _against_recipe("othello_frames", "othello", 10),
    },
    "seats": {
        "kuhn": _seats("env=open_spiel env.game=kuhn_poker"),
        "leduc": _seats("env=open_spiel env.game=leduc_poker"),
        "goofspiel": _seats(f"env=open_spiel env.game='{_GOOFSPIEL}'"),
        "kuhn_3": _seats("env=open_spiel env.game=kuhn_poker env.parameters.players=3"),
        "hearts": _seats("env=open_spiel env.game=hearts"),
        "simple_spread": _seats("env=pettingzoo env.id=mpe2:simple_spread_v4"),
        "nfsp_leduc": _seats("", nfsp_leduc),
    },
}

"""League matchmaking, snapshot timing, and exploitability in a cyclic game."""

import json
from collections import Counter

import numpy as np
import pytest

from muzero.config.league import LeagueConfig
from muzero.selfplay.league import League, Player, match_chances
from muzero.selfplay.payoff import Payoff

MAIN = Player("main", "main")
PAST = Player("main@10", "main", "main")
HUNTED = Player("hunter@10", "main_exploiter", "hunter")


def make(role: str = "main", *others: Player, seed: int = 0, **settings: float) -> League:
    name = "main" if role == "main" else "me"
    league = League(Player(name, role), LeagueConfig(**settings), np.random.default_rng(seed))
    league.meet(others)
    return league


def play(league: League, opponent: Player, score: float, games: int = 50) -> None:
    for _ in range(games):
        league.record(opponent.name, score)


def opponents(league: League, count: int = 2000) -> dict[str, float]:
    met = Counter(league.opponent() for _ in range(count))
    return {opponent: times / count for opponent, times in met.items()}


def test_match_chances_follow_pfsp():
    rates = np.array([1.0, 0.5, 0.0])
    np.testing.assert_allclose(match_chances(rates, "hard"), [0.0, 0.2, 0.8])
    np.testing.assert_allclose(match_chances(rates, "even"), [0.0, 1.0, 0.0])
    np.testing.assert_allclose(match_chances(np.ones(4), "hard"), np.full(4, 0.25))


def test_payoff_decays_earlier_games():
    payoff = Payoff(decay=0.5, min_games=1)
    for score in (1.0, 1.0, 0.0):
        payoff.record("b", score)
    # Weights 1/4, 1/2 and 1 of the three games.
    assert payoff.rate("b") == pytest.approx(0.75 / 1.75)
    assert payoff.rate("c") == 0.5
    with pytest.raises(ValueError, match="a game's score is 2"):
        payoff.record("b", 2.0)


def test_payoff_includes_reported_games_and_snapshots_inherit_it():
    payoff = Payoff(decay=1.0, min_games=4)
    payoff.record("b", 1.0)
    assert payoff.rate("b") == 0.5  # too few games for an estimate
    payoff.set_reported([{"b": (2.0, 0.0)}, {"b": (1.0, 0.0)}])
    payoff.inherit("b@10", "b")
    assert payoff.rate("b") == payoff.rate("b@10") == 0.25
    payoff.set_reported([])
    assert (payoff.rate("b"), payoff.rate("b@10")) == (0.5, 0.25)


def test_main_player_mixes_self_play_with_snapshots_by_difficulty():
    assert opponents(make()) == {"main": 1.0}
    easy = Player("main@20", "main", "main")
    league = make("main", PAST, easy)
    play(league, easy, 1.0)
    play(league, PAST, 0.5)
    # Half of the matches are chosen by difficulty, and the verification matches go to the snapshot
    # that is no longer beaten.
    expected = {"main@10": pytest.approx(0.65, abs=0.05), "main": pytest.approx(0.35, abs=0.05)}
    assert opponents(league) == expected


@pytest.mark.parametrize(
    ("rates", "self_play"),
    [((0.9, 0.8, 0.5), 0.5), ((0.4, 0.8, 0.5), 0.35), ((0.8, 0.9, 0.5), 0.5)],
)
def test_only_a_rise_in_win_rates_counts_as_forgetting(rates, self_play):
    snapshots = [Player(f"main@{step}", "main", "main") for step in (10, 20, 30)]
    league = make("main", *snapshots, matchmaking="alphastar")
    for snapshot, rate in zip(snapshots, rates, strict=True):
        play(league, snapshot, rate)
    assert opponents(league)["main"] == pytest.approx(self_play, abs=0.04)


@pytest.mark.parametrize(("matchmaking", "expected"), [("alphastar", 0.5), ("squared", 0.8)])
def test_league_exploiter_weights_opponents_by_the_capped_loss_rate(matchmaking, expected):
    league = make("league_exploiter", PAST, HUNTED, matchmaking=matchmaking)
    play(league, PAST, 0.0)
    play(league, HUNTED, 0.5)
    assert opponents(league)[PAST.name] == pytest.approx(expected, abs=0.04)


def test_main_player_is_matched_with_an_exploiter_that_beats_it():
    league = make("main", HUNTED, PAST)
    play(league, PAST, 1.0)
    play(league, HUNTED, 0.0)
    assert opponents(league)["hunter@10"] == pytest.approx(0.65, abs=0.05)


def test_exploiters_are_matched_with_their_targets():
    assert opponents(make("main_exploiter")) == {"me": 1.0}  # there is no main player yet
    assert opponents(make("main_exploiter", MAIN)) == {"main": 1.0}
    assert opponents(make("league_exploiter", MAIN)) == {"main": 1.0}
    assert set(opponents(make("league_exploiter", MAIN, PAST, HUNTED))) == {"main@10", "hunter@10"}
    hunter = make("main_exploiter", MAIN, PAST)
    play(hunter, MAIN, 0.0)
    play(hunter, PAST, 0.5)
    assert opponents(hunter) == {"main@10": 1.0}  # the current main player is too strong


def test_snapshots_are_saved_when_due():
    league = make("main", min_copy_steps=10, max_copy_steps=20)
    assert [league.is_copy_due(steps) for steps in (9, 19, 20)] == [False, False, True]
    league.meet([PAST])
    play(league, PAST, 0.6)
    assert not league.is_copy_due(19)
    play(league, PAST, 1.0)
    assert league.is_copy_due(10) and not league.is_copy_due(9)
    hunter = make("main_exploiter", MAIN, PAST, min_copy_steps=10, max_copy_steps=20)
    assert not hunter.is_copy_due(10)
    play(hunter, MAIN, 1.0)  # its results against snapshots do not matter
    assert hunter.is_copy_due(10)


def test_league_restores_its_state_and_drops_departed_players():
    league, other = make("main", PAST, HUNTED), make(seed=1)
    play(league, PAST, 0.4)
    other.restore(json.loads(json.dumps(league.state())))
    assert other.report() == league.report()
    assert [other.opponent() for _ in range(50)] == [league.opponent() for _ in range(50)]
    assert league.report()["league/worst_score"] == pytest.approx(0.4)
    league.meet([HUNTED])
    assert "main@10" not in opponents(league)
    assert league.report() == {
        "league/players": 2.0,
        "league/score": 0.5,
        "league/worst_score": 0.5,
    }


BEATS = np.array([[0.0, -1.0, 1.0], [1.0, 0.0, -1.0], [-1.0, 1.0, 0.0]])  # rock, paper, scissors


def exploitability(in_league: bool, seed: int) -> float:
    """Returns the best-response payoff against a player, averaged over the last 100 of 300 steps.

    At each step, the player estimates action values from 8 matches and shifts towards the best.
    """
    rng = np.random.default_rng(seed)
    league = League(MAIN, LeagueConfig(matchmaking="alphastar"), rng)
    values, past, won = rng.normal(size=3), {}, []

    def policy() -> np.ndarray:
        weights = np.exp((values - values.max()) / 0.2)
        return weights / weights.sum()

    for step in range(1, 301):
        own = policy()
        names = [league.opponent() for _ in range(8)] if in_league else ["main"]
        theirs = [past.get(name, own) for name in names]
        for name, other in zip(names, theirs, strict=True):
            if name != "main":
                league.record(name, 0.5 + 0.5 * (own @ BEATS @ other))
        values += 0.3 * (BEATS @ np.mean(theirs, axis=0) - values)
        if step % 20 == 0:
            past[f"main@{step}"] = policy()
            league.meet([Player(name, "main", "main") for name in past])
        won.append((BEATS @ policy()).max())
    return float(np.mean(won[-100:]))


def test_league_is_less_exploitable_than_self_play_in_a_cyclic_game():
    """Measured: 0.44 in self-play, 0.08 to 0.09 in the league (equilibrium 0, pure strategy 1)."""
    for seed in range(3):
        assert exploitability(in_league=False, seed=seed) > 0.4
        assert exploitability(in_league=True, seed=seed) < 0.2

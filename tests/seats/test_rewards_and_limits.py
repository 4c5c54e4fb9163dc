"""Training and evaluation count the same rewards, and limits count the environment's steps."""

from dataclasses import asdict, replace

import numpy as np
import pytest

from muzero.algorithms.seats.matches import play_deals, uniform
from muzero.algorithms.seats.recorder import SeatRecorder
from muzero.algorithms.seats.reports import describe
from muzero.algorithms.seats.selfplay import SeatPlay
from muzero.cli.check_env import main as check_env
from muzero.config.compose import compose
from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.envs.interface import with_interface
from muzero.envs.registry import describe_env, make_env, why_seats
from muzero.envs.seats import STEPS_PER_ROUND
from muzero.migration.interface import migrate_interface
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation import evaluator
from muzero.runtime.periodic_evaluation.no_progress import ProgressCheck
from tests.seats.quirks import quirk

both_apis = pytest.mark.parametrize("in_turn", [False, True])


def first_game(config):
    """Returns the moves and returns of a game in which seat `n` always plays its `n`-th action."""
    env = make_env(config, 1)
    step, returns, num_moves = env.reset(0), 0.0, 0
    while not (step.terminated[0] or step.truncated[0]):
        legal = np.flatnonzero(step.legal[0])
        step = env.step(legal[step.to_play % len(legal)])
        returns, num_moves = returns + step.seat_rewards[0], num_moves + 1
    return num_moves, returns.tolist()


class Model:
    """Always plays action 0. The value of a frame is `slope` times its first feature."""

    version = 0

    def __init__(self, slope):
        self.slope = slope

    def values(self, frame):
        return self.slope * frame[:, 0]

    def evaluate(self, frame, legal):
        value = self.values(frame)
        return np.float32([[1, 0]]), value, np.stack([value, value], 1)


def self_play(config, length, slope=0.0):
    env = make_env(config, 1)
    settings = {"length": length, "discount": 0.5, "td_lambda": 1.0}
    seed = np.random.SeedSequence(0)
    play = SeatPlay(env, Model(slope), lambda: SeatRecorder(env.spec, 1, **settings), seed)
    play._explorers[:] = -1
    return play


def stored_returns(play, num_moves):
    """Returns the stored return of each move, by its seat and round."""
    segments = [segment for _ in range(num_moves) for segment in play.play(0)]
    return {(s.frame[0, 1:].argmax(), s.frame[0, 0]): s.reward[0] for s in segments}


def builder_of(env, *settings):
    config = compose(["env=gym", "algorithm=seats", "env.id=any", *settings])
    return Builder.of(replace(config, env=describe_env(env)))


@pytest.mark.medium
def test_simultaneous_aec_games_get_seats_unless_that_is_turned_off(capsys):
    assert "simultaneously" in why_seats(GymConfig(id="pettingzoo.classic:rps_v2", name="rps"))
    duel = ["env=pettingzoo", "env.factory=tests.seats.quirks:converted", "+env.kwargs.name=Duel"]
    duel.append("+env.kwargs.rounds=2")
    for settings, expected in [
        ([], "so it is checked with env.seats=true"),
        (["env.seats=true"], "no problem found"),
        (["env.seats=false"], "WARNING: players move simultaneously"),
    ]:
        check_env(duel + settings)
        assert expected in capsys.readouterr().out


@both_apis
def test_a_game_without_possible_agents_is_rejected(in_turn):
    with pytest.raises(ValueError, match=r"set self\.possible_agents"):
        why_seats(config := quirk("Nameless", in_turn=in_turn))
        describe_env(config)


@both_apis
def test_rewards_after_leaving_are_evaluated_and_discounted_as_for_those_who_stay(in_turn):
    config = quirk("Relay", in_turn=in_turn)
    assert play_deals(make_env(config, 2), [uniform] * 3, 2, 0).tolist() == [[8.0] * 3] * 2
    returns = stored_returns(self_play(config, 9), 9)
    assert [returns[seat, 0] for seat in range(3)] == [8 * 0.5**3] * 3


def test_a_seat_that_has_left_still_waits_after_a_resume():
    play, resumed = self_play(quirk("Relay"), 9), self_play(quirk("Relay"), 9)
    stored_returns(play, 6)
    assert resumed.restore(*play.state()) is None
    assert stored_returns(resumed, 3)[0, 0] == 8 * 0.5**3


@pytest.mark.parametrize("style", ["plain", "cleared", "never_zeroed", "never_accumulated"])
@pytest.mark.parametrize(("limit", "total"), [(None, 21), (5, 15)])
def test_aec_rewards_are_paid_once_whatever_the_bookkeeping(style, limit, total):
    config = quirk("Turns", kwargs={"style": style}, max_episode_steps=limit)
    assert first_game(config) == (limit or 6, [total] * 3)


@pytest.mark.parametrize(
    ("config", "num_moves", "returns"),
    [
        (quirk("Game", max_episode_steps=3), 6, [3, 6]),
        (quirk("Game", in_turn=True, max_episode_steps=6), 6, [3, 6]),
        (quirk("Game", in_turn=True, max_episode_steps=5), 5, [2, 4]),
        (quirk("Relay", max_episode_steps=3), 7, [0, 0, 0]),
        (
            OpenSpielConfig(game="matching_pennies_3p", name="", seats=True, max_episode_steps=1),
            3,
            [-1, -1, -1],
        ),
        (
            OpenSpielConfig(game="markov_soccer", name="", seats=True, max_episode_steps=3),
            6,
            [0, 0],
        ),
        (OpenSpielConfig(game="phantom_ttt", name="", seats=True, max_episode_steps=3), 3, [0, 0]),
    ],
)
def test_limits_count_the_environments_steps(config, num_moves, returns):
    assert first_game(config) == first_game(describe_env(config)) == (num_moves, returns)


def test_an_older_run_keeps_counting_moves():
    def loaded(**entries):
        config = with_interface(quirk("Game", max_episode_steps=4), spec=None, **entries)
        return replace(config, interface=migrate_interface(asdict(config), version=0))

    assert first_game(loaded()) == (4, [2, 4])
    assert first_game(loaded(**{STEPS_PER_ROUND: 1})) == (8, [4, 8])


def test_restore_keeps_the_distance_to_the_limit():
    env, other = (make_env(quirk("Game", max_episode_steps=2), 1) for _ in range(2))
    env.reset(0)
    for _ in range(3):
        env.step(np.zeros(1, int))
    other.restore(env.state())
    assert other.step(np.zeros(1, int)).truncated.all()


@both_apis
@pytest.mark.parametrize("is_own_limit", [False, True])
def test_truncated_seats_bootstrap_from_their_final_observations(in_turn, is_own_limit):
    limit = {"kwargs": {"rounds": 2}} if is_own_limit else {"max_episode_steps": 2 + 2 * in_turn}
    returns = stored_returns(self_play(quirk("Game", in_turn=in_turn, **limit), 4, slope=10.0), 4)
    assert returns[0, 1] == returns[1, 1] == 1 + 0.5 * 20


@both_apis
def test_evaluation_reports_truncation_and_its_advice_works(in_turn, monkeypatch):
    monkeypatch.setattr(evaluator, "STEP_LIMIT", 3)

    def own_report(*settings):
        config = quirk("Relay", in_turn=in_turn) if settings else quirk("Game", in_turn=in_turn)
        builder = builder_of(config, "evaluation.games=2", *settings)
        reports = evaluator.RunEvaluator(builder).evaluate(builder.network().state_dict(), 0)
        return next(report for report in reports if report["opponent"] == "self")

    cut = own_report()
    assert (cut["truncated"], cut["at_step_limit"], cut["step_limit"]) == (2, 2, 3 + 3 * in_turn)
    assert "Set evaluation.max_episode_steps=" in evaluator.cut_short(cut)
    assert "2 games were truncated" in describe(cut)
    whole = own_report("evaluation.max_episode_steps=9")
    assert (whole["mean_return"], whole["truncated"], evaluator.cut_short(whole)) == (8, 0, None)


@pytest.mark.parametrize(("own", "error", "warns"), [(1.05, 0.1, 1), (1.2, 0.1, 0), (1.0, 0.0, 0)])
def test_no_progress_is_reported_unless_the_sum_is_constant(own, error, warns):
    common = {"standard_error": error, "return_by_seat": [1.0, 1.0]}
    reports = [
        {"opponent": name, "mean_return": mean} | common
        for name, mean in (("self", own), ("random_only", 1.0))
    ]
    warning = ProgressCheck(builder_of(quirk("Game"))).warning(10_000, reports, 1.0)
    assert ("no better than random" in (warning or "")) == warns

"""Two-player games with long episodes, turns of several moves, chance, or few real moves."""

import numpy as np
import pyspiel
import pytest
import torch
from safetensors.torch import load_file

import muzero
from muzero.config.checks.effect import warnings
from muzero.config.store import load_config
from muzero.envs.registry import make_env, make_spec
from muzero.envs.stacking import FrameStack
from muzero.layouts.counts.layout import find_counts
from muzero.network.transition import Outcome
from tests.learner.small import assert_equal
from tests.train.test_algorithm import adapted
from tests.train.test_boards import PAWNS, TIC_TAC_TOE, builder, resolved

AMAZONS = "env=open_spiel env.game=amazons env.parameters.board_size=6"
CHECKERS = "env=open_spiel env.game=checkers"
PIG = "env=open_spiel env.game=pig"
SLIPPERY = PAWNS.replace(":Pawns", ":SlipperyPawns")
SHORT = "debug=smoke runtime.overlap=false evaluation.games=0 logger.tensorboard=false"


def random_moves(command, count, size=16):
    """Returns the observations, actions, next observations and turns of moves that end no game."""
    env, rng, moves = make_env(builder(command).config.env, size), np.random.default_rng(0), []
    now, stack = env.reset(0), FrameStack(env.spec, size)
    stack.reset_rows(np.ones(size, bool), now.frame)
    for _ in range(count):
        seen, player = stack.observation, now.to_play
        action = (rng.random(now.legal.shape) * now.legal).argmax(1)
        now = env.step(action)
        stack.push(now.frame)
        stack.reset_rows(now.terminated, now.frame)
        move = seen, action, stack.observation, now.to_play == player
        moves.append([each[~now.terminated] for each in move])
    return [torch.tensor(np.concatenate(each)) for each in zip(*moves, strict=True)]


@pytest.mark.medium
@pytest.mark.parametrize("command", [AMAZONS, CHECKERS])
def test_last_move_in_the_tree_equals_the_one_that_two_frames_show(command):
    network = builder(command).network()
    seen, _, following, stays = random_moves(command, 40)
    (position, player), real = network.observe(seen), network.observe(following)
    outcome = Outcome(network.hand_over(real[0], (~stays).long()), stays=stays)
    assert all(map(torch.equal, network.after(position, outcome, player), real, strict=True))
    changed, repeats = real[0][..., -2].sum(1), real[0][:, 0, -1]
    assert set(changed.tolist()) == ({1} if command == AMAZONS else {2, 3})
    assert torch.equal(repeats > 0, stays) and stays.any()


@pytest.mark.medium
def test_transition_learns_the_three_parts_of_a_turn_in_amazons():
    torch.manual_seed(0)
    network = builder(AMAZONS).network()
    seen, action, following, stays = random_moves(AMAZONS, 60, size=64)
    position, player = network.observe(seen)
    real = network.hand_over(network.observe(following)[0], (~stays).long())
    transition, (*batches, unseen) = network.transition, torch.randperm(len(seen)).split(64)[:-1]
    optimizer = torch.optim.Adam(transition.parameters(), 5e-3)
    for moves in batches * 5:
        change = transition(position[moves], player[moves], action[moves])
        frame = transition.losses(change, Outcome(real[moves]))["next_frame"].mean()
        turn = torch.nn.functional.binary_cross_entropy_with_logits(change.turn, 1.0 * stays[moves])
        optimizer.zero_grad()
        (0.1 * frame + turn).backward()
        optimizer.step()
    outcome = transition.outcome(transition(position[unseen], player[unseen], action[unseen]))
    assert torch.equal(outcome.state, real[unseen]) and torch.equal(outcome.stays, stays[unseen])


@pytest.mark.medium
@pytest.mark.parametrize(
    ("command", "frames"), [(AMAZONS, 2), (f"{AMAZONS} env.num_stacked_frames=1", 1), (PAWNS, 1)]
)
def test_only_games_with_repeated_turns_get_the_last_move(command, frames):
    config = adapted(command)
    assert (config.env.num_stacked_frames, config.network.transition) == (frames, "changes")


def test_pooled_legality_reaches_beyond_the_towers_view():
    network = builder(CHECKERS).network()
    position, player = network.observe(random_moves(CHECKERS, 30, size=1)[0][[0, -1]])
    assert not network.read(position, player).legal.any()
    torch.nn.init.normal_(network.legal_anywhere.weight)
    legal = network.read(position, player).legal.unflatten(1, (64, 8))
    assert torch.equal(legal[:, 0], legal[:, -1]) and not torch.equal(legal[0], legal[1])


@pytest.mark.medium
def test_long_games_get_long_openings_and_returns():
    long, short = adapted(CHECKERS), adapted(TIC_TAC_TOE)
    assert (long.selfplay.max_opening_moves, short.selfplay.max_opening_moves) == (43, 5)
    assert (long.targets.td_lambda, short.targets.td_lambda) == (0.89, 0.8)
    assert (long.learner.legal_loss_weight, short.learner.legal_loss_weight) == (64, 4)


@pytest.mark.medium
def test_another_optimizer_keeps_the_rate_and_decay_that_suit_it():
    learner = adapted(f"{TIC_TAC_TOE} learner.optimizer=adam").learner
    assert (learner.learning_rate, learner.weight_decay, learner.batch_size) == (8e-3, 1e-4, 128)
    assert adapted(TIC_TAC_TOE).learner.optimizer == "muon"


@pytest.mark.medium
def test_long_one_hot_groups_are_read_as_counts():
    frames = np.eye(20, dtype=np.float32)[[[1, 19, 0], [3, 2, 0]]].reshape(2, -1)[:, :40]
    counts = find_counts(frames)
    assert (counts.lowest.tolist(), counts.highest.tolist()) == ([1, 2], [3, 19])
    frames[1, 0] = 1.0
    assert len(find_counts(frames).lowest) == 40
    seen = random_moves(PIG, 30, size=2)[0]
    position, _ = builder(PIG).network().observe(seen)
    assert torch.equal(position[:, :3, 0], seen[:, :-1].view(-1, 3, 101).float().argmax(2).float())


@pytest.mark.parametrize("command", [PIG, SLIPPERY])
def test_predicted_positions_are_marked_as_afterstates(command):
    config, network = builder(command).config, builder(command).network().eval()
    assert config.search.max_learned_depth == 1 and config.network.num_chance_codes == 0
    seen, action, *_ = random_moves(command, 3)
    root = network.represent(seen)
    assert (root[:, -3] == 0).all()
    assert (network.recurrent_inference(root, action).latent[:, -3] == 1).all()


def test_afterstate_does_not_learn_who_really_moved_next():
    network = builder(PIG).network().eval()
    torch.nn.init.normal_(network.head.weight, std=0.1)
    seen, action, *_ = random_moves(PIG, 5)
    first, second = (
        network.unroll_rules(seen, action[None], torch.full((1, len(seen)), stays))[0]
        for stays in (0.0, 1.0)
    )
    assert torch.equal(first.latents, second.latents)
    values = [network.value_support.decode(each.value_logits) for each in (first, second)]
    assert values[0].abs().min() > 0.0
    torch.testing.assert_close(values[0], values[1] * torch.tensor([[1.0], [-1.0]]))


@pytest.mark.medium
@pytest.mark.parametrize("command", [SLIPPERY, f"{PAWNS} replay.max_env_steps=2000 reanalyze=on"])
def test_resumed_run_is_exact_and_can_start_another(tmp_path, command):
    settings = f"{command} {SHORT} learner.schedule=constant".split()
    whole = muzero.train(*settings, f"run_dir={tmp_path / 'whole'}")
    part = muzero.train(*settings, "learner.num_steps=10", f"run_dir={tmp_path / 'part'}")
    muzero.train(f"resume={part.folder}", "learner.num_steps=20")
    name = "checkpoints/step_00000020/acting.safetensors"
    assert_equal(load_file(whole.folder / name), load_file(part.folder / name))
    source, child = load_config(whole.folder), resolved(f"{command} init_from={whole.folder}")
    assert child.env.num_stacked_frames == source.env.num_stacked_frames
    assert make_spec(child.env).state_layout.has_chance == (command == SLIPPERY)
    assert child.network.transition == "changes"


@pytest.mark.medium
def test_budget_of_moves_turns_reanalyze_on_and_openings_off():
    config, plain = (
        resolved(f"{TIC_TAC_TOE} replay.max_env_steps=30000 {more}")
        for more in ("", "reanalyze=off")
    )
    assert config.reanalyze.takes_leases and not plain.reanalyze.takes_leases
    assert config.reanalyze.max_share > 0.8 and config.selfplay.max_opening_moves == 0
    assert config.replay.capacity > 30_000 and config.replay.samples_per_insert > 4
    assert (plain.replay, plain.learner) == (config.replay, config.learner)
    assert warnings(config, num_players=2) == warnings(plain, num_players=2) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "steps", "opponent", "least"),
    [(AMAZONS, 1_000, "rollout:100", 0.5), (PIG, 1_000, "rollout:20", 0.6)],
)
def test_untuned_run_learns_without_the_rules(tmp_path, command, steps, opponent, least):
    run = muzero.train(
        *(*command.split(), f"learner.num_steps={steps}", "runtime.overlap=false"),
        *(
            "evaluation.games=80",
            f'evaluation.opponents=["{opponent}"]',
            f"run_dir={tmp_path / 'r'}",
        ),
    )
    assert run.metrics[f"evaluation/{opponent.replace(':', '_')}/win_rate"][-1] >= least


@pytest.mark.slow
@pytest.mark.parametrize("command", [AMAZONS, PIG, "env=open_spiel env.game=chess"])
def test_onnx_export_reproduces_the_agent(tmp_path, command):
    pytest.importorskip("onnxruntime")
    run = muzero.train(*f"{command} {SHORT} run_dir={tmp_path / 'run'}".split())
    assert list(run.export(format="onnx").folder.glob("*.onnx"))  # it compares the outputs itself


@pytest.mark.medium
def test_every_morris_action_is_placed_where_its_piece_arrives():
    game = pyspiel.load_game("nine_mens_morris")
    start = game.new_initial_state()
    white = np.array([start.child(a).observation_tensor()[:49] for a in range(24)])
    points = (white - start.observation_tensor()[:49]).argmax(1)
    targets = [int(start.action_to_string(0, action).split()[-1]) for action in range(600)]
    board = builder("env=open_spiel env.game=nine_mens_morris").spec.state_layout
    assert board.squares[0, :, 0].tolist() == points[targets].tolist()


def test_run_with_the_rules_also_weighs_many_legal_moves_more():
    config = builder("env=open_spiel env.game=checkers search.dynamics=rules").config
    assert config.learner.legal_loss_weight == 512 / 32

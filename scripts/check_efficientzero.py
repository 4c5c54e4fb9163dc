"""Compares a learner step of `experiment=atari_100k` with that of EfficientZero's authors.

    git clone https://github.com/YeWR/EfficientZero && git -C EfficientZero checkout 468bb03
    python scripts/check_efficientzero.py EfficientZero

Both get the same weights and one episode of random frames. Each computes its own targets, losses
and gradients in float64, without augmentation. Ray and the authors' C++ search are not needed. It
prints the relative error of each quantity, and fails if one exceeds the tolerance.
"""

import argparse
import importlib
import sys
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import numpy as np
import torch
from torch import Tensor, nn

from muzero.config.compose import compose
from muzero.learner.learner import Learner
from muzero.replay.batch import Batch
from muzero.replay.episode import Segment
from muzero.runtime.assembly.components import Builder

TOLERANCE = 1e-4
LENGTH = 60
BATCH_SIZE = 16
NUM_STEPS = 5
SETTINGS = (
    *("experiment=atari_100k", "runtime.device=cpu", "learner.bfloat16=false"),
    "learner.backend=torch",
    *("learner.max_shift=0", "learner.intensity_noise=0", "learner.max_gradient_norm=0"),
    *("replay.final_importance_exponent=null", "replay.capacity=20000"),
    *("network.value_support_max=300", "network.value_support_size=601"),
    *("network.reward_support_max=300", "network.reward_support_size=601"),
)
UNUSED_MODULES = (
    *("cv2", "gym", "kornia", "kornia.augmentation", "kornia.filters", "scipy.stats"),
    *("core.ctree.cytree", "core.ctree", "core.log", "core.test", "core.selfplay_worker"),
    *("core.storage", "core.replay_buffer"),
)


class Reference:
    """The authors' network, targets and update."""

    def __init__(self, checkout: Path, num_actions: int) -> None:
        ray = mock.MagicMock(put=lambda x: x, get=lambda x: x)
        ray.remote = lambda *classes, **_: classes[0] if classes else lambda each: each
        sys.modules.update({name: mock.MagicMock() for name in UNUSED_MODULES} | {"ray": ray})
        sys.modules["gym"].Wrapper = sys.modules["gym"].ObservationWrapper = object  # type: ignore[attr-defined]
        sys.path.insert(0, str(checkout))
        vars(np)["int"] = int  # removed in NumPy 1.24
        self.train = importlib.import_module("core.train")
        self.workers = importlib.import_module("core.reanalyze_worker")

        config = importlib.import_module("config.atari").game_config
        config.image_channel = 3
        config.obs_shape = 12, 96, 96
        config.action_space_size = num_actions
        config.batch_size = BATCH_SIZE
        config.device = "cpu"
        config.amp_type = "none"
        config.use_augmentation = False
        config.use_root_value = False
        config.auto_td_steps = 30_000
        config.mini_infer_size = BATCH_SIZE
        config.max_grad_norm = float("inf")
        self.config = config
        self.network = config.get_uniform_network()

    def targets(self, episode: Segment, starts: list[int]) -> tuple[Any, Any]:
        """Returns the value prefixes and the values `[B, K + 1]`."""
        frames = stacked_history(episode).transpose(0, 2, 3, 1)
        game = mock.MagicMock(rewards=episode.reward, __len__=lambda _: LENGTH)
        game.obs = lambda first, extra: frames[first : first + 4 + extra]
        game.zero_obs = lambda: np.zeros_like(frames[:4])
        worker = SimpleNamespace(config=self.config, model=self.network.eval())
        context = self.workers.BatchWorker_CPU._prepare_reward_value_context(
            worker, np.array(starts), [game] * len(starts), starts, LENGTH
        )
        prefixes, values = self.workers.BatchWorker_GPU._prepare_reward_value(worker, context)
        return prefixes, values

    def step(self, episode: Segment, starts: list[int], weight: Any) -> dict[str, Any]:
        """Leaves the gradients in the network, and returns the losses and the priorities."""
        frames = stacked_history(episode)
        observation = np.stack([np.concatenate(frames[x : x + 4 + NUM_STEPS]) for x in starts])
        action = np.stack([episode.action[x : x + NUM_STEPS] for x in starts])
        policy = np.stack([episode.policy[x : x + NUM_STEPS + 1] for x in starts])
        inputs = observation, action, np.ones_like(action), starts, weight, None
        batch = inputs, (*self.targets(episode, starts), policy)

        replay = mock.MagicMock()
        to = Tensor.to
        with mock.patch.object(Tensor, "to", lambda x, *_, **__: to(x, "cpu")):  # it names CUDA
            losses = self.train.update_weights(
                self.network.train(), batch, mock.MagicMock(), replay, self.config, None
            )[0]
        priorities = replay.update_priorities.remote.call_args.args[1]
        return {
            "loss": losses[1] / NUM_STEPS,
            "policy_loss": losses[4] / (NUM_STEPS + 1),
            "reward_loss": losses[5] / NUM_STEPS,
            "value_loss": losses[6] / (NUM_STEPS + 1),
            "consistency_loss": losses[7].item() / NUM_STEPS,
            "priorities": priorities - self.config.prioritized_replay_eps,
        }


def stacked_history(episode: Segment) -> Any:
    """Returns the frames, after three more copies of the first."""
    return np.concatenate([episode.frame[:1]] * 3 + [episode.frame])


def random_episode(builder: Builder, rng: np.random.Generator) -> Segment:
    """Returns an episode whose last positions, where the two differ by design, are not sampled."""
    num_actions = builder.spec.num_actions
    return Segment(
        frame=rng.integers(256, size=(LENGTH, *builder.spec.frame_shape), dtype=np.uint8),
        action=rng.integers(num_actions, size=LENGTH, dtype=np.int32),
        reward=rng.integers(-1, 2, LENGTH).astype(np.float32),
        turn=(np.arange(LENGTH) < LENGTH - 1).astype(np.int8),
        to_play=np.zeros(LENGTH, np.int8),
        legal=np.ones((LENGTH, num_actions), np.bool_),
        policy=rng.dirichlet(np.ones(num_actions), LENGTH).astype(np.float32),
        has_policy=np.ones(LENGTH, np.bool_),
        root_value=rng.normal(size=LENGTH).astype(np.float32),
        has_action=np.ones(LENGTH, np.bool_),
        version=np.zeros(LENGTH, np.int32),
        first=0,
        count=LENGTH - NUM_STEPS,
        starts_episode=True,
    )


def layers_of(*modules: nn.Module) -> Iterator[Any]:
    """Yields the layers that have parameters, in the order of their creation."""
    for module in modules:
        yield from (x for x in module.modules() if list(x.parameters(recurse=False)))


def matching_layers(own: Any, other: Any) -> list[tuple[Any, Any]]:
    """Pairs the layers of the two networks."""
    stem = other.representation_network.downsample_net
    dynamics = other.dynamics_network
    heads = other.prediction_network
    pairs = {
        own.representation: (
            *(stem.conv1, stem.bn1, stem.resblocks1, stem.downsample_block),
            *(stem.resblocks2, stem.resblocks3, other.representation_network.resblocks),
        ),
        own.dynamics_input: (dynamics.conv, dynamics.bn),
        own.dynamics_blocks: (dynamics.resblocks,),
        own.reward_head: (
            *(dynamics.conv1x1_reward, dynamics.bn_reward, dynamics.lstm),
            *(dynamics.bn_value_prefix, dynamics.fc),
        ),
        own.prediction_block: (heads.resblocks,),
        own.policy_head: (heads.conv1x1_policy, heads.bn_policy, heads.fc_policy),
        own.value_head: (heads.conv1x1_value, heads.bn_value, heads.fc_value),
        own.simsiam: (other.projection, other.projection_head),
    }
    return [
        pair
        for module, parts in pairs.items()
        for pair in zip(layers_of(module), layers_of(*parts), strict=True)
    ]


@torch.no_grad()
def share_weights(learner: Learner, reference: nn.Module) -> dict[nn.Parameter, nn.Parameter]:
    """Gives both networks the same random weights, and pairs their parameters."""
    pairs = {}
    for own, other in matching_layers(learner.network, reference):
        for each in other.parameters():
            each.zero_()  # a bias that BatchNorm cancels has no counterpart
        for parameter, counterpart in zip(own.parameters(), other.parameters(), strict=False):
            parameter += 0.02 * torch.randn_like(parameter)  # output layers start at 0
            counterpart.copy_(parameter)
            pairs[parameter] = counterpart
    assert len(pairs) == len(list(learner.network.parameters()))
    assert learner.target is not None
    learner.target.network.load_state_dict(learner.network.state_dict())
    return pairs


def error(own: Any, other: Any) -> float:
    """Returns the norm of the difference, relative to that of the reference."""
    own, other = (np.asarray(torch.as_tensor(x).detach(), np.float64) for x in (own, other))
    return float(np.linalg.norm(own.ravel() - other.ravel()) / np.linalg.norm(other))


@torch.no_grad()
def inference_errors(learner: Learner, reference: Reference, batch: Batch) -> dict[str, float]:
    """Compares what a search gets after three moves."""
    own = learner.network.eval()
    other = reference.network.eval()
    observation = torch.tensor(np.asarray(batch.observation))
    latent = own.represent(observation)
    output = other.initial_inference(observation / 255.0)
    total = torch.zeros(len(latent))
    for action in torch.tensor(batch.action[:, :3]).long().T:
        edge = own.expand(latent, action)
        latent = edge.latent
        total += edge.reward
        hidden = tuple(map(torch.tensor, output.reward_hidden))
        output = other.recurrent_inference(
            torch.tensor(output.hidden_state), hidden, action[:, None]
        )
    own.train()
    return {
        "policy logits": error(edge.policy_logits, output.policy_logits),
        "values": error(edge.value, output.value),
        "value prefixes": error(total, output.value_prefix),
    }


def compare(checkout: Path) -> dict[str, float]:
    """Returns the relative errors."""
    builder = Builder.of(compose([*SETTINGS, f"learner.batch_size={BATCH_SIZE}"]))
    learner = builder.learner()
    replay = builder.replay()
    episode = random_episode(builder, np.random.default_rng(0))
    replay.add(episode)
    batch = replay.sample(BATCH_SIZE)
    starts = [int(np.flatnonzero(episode.root_value == each)[0]) for each in batch.root_value]
    reference = Reference(checkout, builder.spec.num_actions)
    pairs = share_weights(learner, reference.network)
    errors = inference_errors(learner, reference, batch)

    inputs = learner._inputs(batch)
    prefixes, values = reference.targets(episode, starts)
    own_prefixes = learner.network.reward_targets(inputs.reward)
    errors["value prefix targets"] = error(own_prefixes.T, prefixes[:, :NUM_STEPS])
    errors["value targets"] = error(inputs.value.T, values)

    gradients, report = learner.gradients(batch)
    found = {**report.metrics, "priorities": report.priorities}
    for name, value in reference.step(episode, starts, batch.weight).items():
        errors[name] = error(found[name], value)
    for part, _ in learner.network.named_children():
        named = [x for x in learner.network.named_parameters() if x[0].startswith(f"{part}.")]
        if named:
            own = torch.cat([gradients[name].flatten() for name, _ in named])
            other = torch.cat([pairs[each].grad.flatten() for _, each in named])  # type: ignore[union-attr]
            errors[f"gradient of {part}"] = error(own, other)
    return errors


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("checkout", type=Path, help="of the authors' repository")
    checkout = parser.parse_args().checkout
    if not (checkout / "core" / "train.py").is_file():
        parser.error(f"{checkout} has no core/train.py; name a clone of YeWR/EfficientZero")
    torch.manual_seed(0)
    # In float32, rounding alone flips a few ReLUs, and with them parts of the gradients.
    torch.set_default_dtype(torch.float64)
    with (
        mock.patch.object(Tensor, "float", Tensor.double),
        mock.patch.object(torch, "float32", torch.float64),
    ):
        errors = compare(checkout)
    for name, value in errors.items():
        print(f"{name}: {value:.1e}")
    if not all(value <= TOLERANCE for value in errors.values()):
        raise SystemExit(f"an error exceeds {TOLERANCE:g}")


if __name__ == "__main__":
    main()

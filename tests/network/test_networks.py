import dataclasses
import math

import pytest
import torch
from torch import Tensor

from muzero.config.networks import MLPConfig, NetworkConfig, ResNetConfig
from muzero.network import MuZeroNetwork, NetworkSpec, Support, make_network
from tests.network.small import observations, trained

FLAT = NetworkSpec(observation_shape=(5,), num_actions=3)
BOARD = NetworkSpec(observation_shape=(2, 3, 4), num_actions=12, num_players=2)
IMAGE = NetworkSpec(observation_shape=(4, 84, 84), observation_scale=1 / 255, num_actions=6)
SMALL = {"value_support_size": 5, "reward_support_size": 3}


def mlp(**settings) -> MLPConfig:
    return MLPConfig(**{"latent_size": 8, "hidden_sizes": [16], **SMALL, **settings})


def resnet(**settings) -> ResNetConfig:
    small = {"num_channels": 8, "num_blocks": 1, "head_channels": 2, "head_hidden_size": 6}
    return ResNetConfig(**{**small, **SMALL, **settings})


CASES = [
    (mlp(), FLAT),
    (mlp(), BOARD),
    (mlp(hidden_sizes=[16, 12]), dataclasses.replace(BOARD, has_turn_head=True)),
    (mlp(residual_dynamics=True), FLAT),
    (mlp(encoder="conv", num_channels=4, norm="batch"), IMAGE),
    (resnet(), BOARD),
    (resnet(norm="group"), dataclasses.replace(BOARD, has_turn_head=True)),
    (resnet(downsample=16), IMAGE),
    (resnet(downsample=16, stem="lean"), IMAGE),
]


def observed(spec: NetworkSpec, number: int) -> Tensor:
    return torch.from_numpy(observations(spec, number))


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_untrained_network_has_declared_shapes_and_neutral_outputs(config, spec):
    network = make_network(config, spec, 0)
    root = network.initial_inference(observed(spec, 4))
    step = network.recurrent_inference(root.latent, torch.tensor([0, 1, 2, 0]))
    assert root.reward_logits is None and root.turn_logit is None
    for output in (root, step):
        assert output.latent.shape == (4, *network.latent_shape)
        assert output.value_logits.shape == (4, 5)
        assert network.value_support.decode(output.value_logits).tolist() == [0.0] * 4
        assert output.policy_logits.tolist() == [[0.0] * spec.num_actions] * 4
        assert output.latent.flatten(1).amin(1).tolist() == [0.0] * 4
        assert output.latent.flatten(1).amax(1).tolist() == [1.0] * 4
    assert step.reward_logits.shape == (4, 3)
    assert network.reward_support.decode(step.reward_logits).tolist() == [0.0] * 4
    assert (step.turn_logit is not None) == spec.has_turn_head


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_every_parameter_is_trained_and_actions_matter(config, spec):
    network = trained(config, spec)
    unrolled = network.train().unroll(
        observed(spec, 8), torch.arange(16).view(2, 8) % spec.num_actions
    )
    sum(part.square().sum() for part in unrolled if part is not None).backward()
    idle = [n for n, p in network.named_parameters() if p.grad is None or not p.grad.any()]
    assert idle == []
    latent = network.eval().represent(observed(spec, 1)).expand(2, *network.latent_shape)
    following = network.step(latent, torch.tensor([0, 1]))[0]
    assert not torch.allclose(following[0], following[1], atol=1e-3)


@pytest.mark.parametrize(
    "changed",
    [
        resnet(num_channels=12),
        resnet(num_blocks=2),
        resnet(num_dynamics_blocks=0),
        resnet(downsample=2),
        resnet(head_channels=3),
        resnet(head_hidden_size=7),
        resnet(norm="group"),
        resnet(norm="none"),
        resnet(projection_size=4),
        resnet(turn_head=True),
        resnet(value_support_size=7),
        resnet(reward_support_size=5),
        mlp(latent_size=9),
        mlp(hidden_sizes=[17]),
        mlp(hidden_sizes=[16, 16]),
        mlp(residual_dynamics=True),
        mlp(norm="batch"),
        mlp(projection_size=4),
        mlp(turn_head=True),
    ],
)
def test_every_option_changes_the_network(changed):
    default = mlp() if isinstance(changed, MLPConfig) else resnet()
    networks = [trained(config, BOARD) for config in (default, changed)]
    if networks[0].num_parameters() == networks[1].num_parameters():
        outputs = [
            network.recurrent_inference(network.represent(observed(BOARD, 2)), torch.tensor([0, 1]))
            for network in networks
        ]
        assert outputs[0].latent.shape != outputs[1].latent.shape or not torch.allclose(
            outputs[0].latent, outputs[1].latent, atol=1e-3
        )


def test_initialization_is_seeded_and_preserves_the_global_generator():
    torch.manual_seed(11)
    expected = torch.rand(3)
    torch.manual_seed(11)
    first, same, other = (make_network(resnet(), BOARD, seed) for seed in (1, 1, 2))
    assert torch.equal(torch.rand(3), expected)
    weights = [torch.cat([p.flatten() for p in n.parameters()]) for n in (first, same, other)]
    assert torch.equal(weights[0], weights[1])
    assert not torch.equal(weights[0], weights[2])


def test_observations_are_scaled():
    network = trained(mlp(), dataclasses.replace(FLAT, observation_scale=0.5))
    plain = make_network(mlp(), FLAT, 0).eval()
    plain.load_state_dict(network.state_dict())
    observation = observed(FLAT, 3).float()
    assert torch.allclose(network.represent(observation), plain.represent(observation * 0.5))


@pytest.mark.parametrize(
    ("stem", "downsample"),
    [*(("residual", 2**n) for n in range(5)), ("lean", 4), ("lean", 8), ("lean", 16)],
)
@pytest.mark.parametrize("sides", [(84, 84), (96, 33), (10, 31), (210, 160)])
def test_stems_downsample_any_image_by_their_factor(stem, downsample, sides):
    spec = dataclasses.replace(IMAGE, observation_shape=(2, *sides))
    network = make_network(resnet(downsample=downsample, stem=stem, num_blocks=0), spec, 0)
    expected = (8, *(math.ceil(side / downsample) for side in sides))
    assert network.represent(observed(spec, 1)).shape[1:] == network.latent_shape == expected


def test_lean_stem_matches_naive_convolution():
    """The reference loops over 8x8 windows with stride 4, then 3x3 windows with stride 2."""
    network = trained(resnet(num_blocks=0, downsample=8, stem="lean", norm="none"), IMAGE)
    image = observed(IMAGE, 1)[0, :, :32, :24] / 255

    def windows(x: Tensor, conv: torch.nn.Conv2d, size: int, stride: int, border: int) -> Tensor:
        padded = torch.nn.functional.pad(x, [border] * 4)
        height, width = (side // stride for side in x.shape[1:])
        out = torch.empty(len(conv.weight), height, width)
        for y in range(height):
            for x0 in range(width):
                top, left = y * stride, x0 * stride
                window = padded[:, top : top + size, left : left + size]
                out[:, y, x0] = (conv.weight * window).sum((1, 2, 3)) + conv.bias
        return out.relu()

    first, second = (m for m in network.representation.modules() if isinstance(m, torch.nn.Conv2d))
    assert (first.out_channels, second.out_channels) == (4, 8)
    with torch.no_grad():
        naive = windows(windows(image, first, 8, 4, 2), second, 3, 2, 1)
        assert naive.std() > 0.1
        torch.testing.assert_close(network.representation(image[None])[0], naive)


@pytest.mark.parametrize("config", [mlp(projection_size=6), resnet(projection_size=6)])
def test_projection_and_predictor(config):
    network = make_network(config, BOARD, 0)
    latent = network.represent(observed(BOARD, 3))
    projected, predicted = (network.project(latent, with_predictor=p) for p in (False, True))
    assert projected.shape == predicted.shape == (3, 6)
    assert not torch.allclose(projected, predicted)


@pytest.mark.parametrize("config", [mlp(), resnet()])
def test_missing_projection_is_explained(config):
    network = make_network(config, BOARD, 0)
    with pytest.raises(ValueError, match=r"network.projection_size"):
        network.project(network.represent(observed(BOARD, 2)), with_predictor=False)


@pytest.mark.parametrize(
    ("config", "spec", "setting"),
    [
        (mlp(value_support_size=4), FLAT, "network.value_support_size is 4"),
        (mlp(reward_support_size=1), FLAT, "network.reward_support_size is 1"),
        (mlp(value_support_max=-1.0), FLAT, "network.value_support_max"),
        (mlp(reward_support_max=math.nan), FLAT, "network.reward_support_max"),
        (mlp(hidden_sizes=[]), FLAT, "network.hidden_sizes"),
        (mlp(latent_size=0), FLAT, "network.latent_size"),
        (mlp(turn_head=True), FLAT, "network.turn_head"),
        (mlp(num_channels=-1), FLAT, "network.num_channels is -1; it must be at least 0"),
        (mlp(projection_norm="group"), FLAT, "network.projection_norm is 'group'; it must be auto"),
        (mlp(encoder="conv", num_channels=4), FLAT, "network.encoder is 'conv'; convolutions need"),
        (mlp(encoder="conv", num_channels=4, downsample=5), IMAGE, "network.downsample is 5"),
        (
            mlp(encoder="conv", num_channels=4, transition="codes"),
            IMAGE,
            "or network.encoder=flat, or network=resnet",
        ),
        (
            mlp(turn_head=False),
            dataclasses.replace(BOARD, has_turn_head=True),
            "network.turn_head",
        ),
        (resnet(), FLAT, r"needs observations \[channels, height, width\]"),
        (resnet(downsample=3), BOARD, "network.downsample is 3"),
        (resnet(norm="layer"), BOARD, "network.norm is 'layer'"),
        (resnet(stem="thin"), BOARD, "network.stem is 'thin'"),
        (resnet(stem="lean", downsample=2), IMAGE, "network.stem is 'lean'; it needs downsample 4"),
        (resnet(num_dynamics_blocks=-1), BOARD, "network.num_dynamics_blocks"),
        (NetworkConfig(kind="transformer"), BOARD, "network.kind is 'transformer'"),
    ],
)
def test_incompatible_settings_are_named(config, spec, setting):
    with pytest.raises(ValueError, match=setting):
        make_network(config, spec, 0)


def test_all_problems_are_reported_together():
    with pytest.raises(ValueError) as error:
        make_network(mlp(latent_size=0, value_support_size=4), FLAT, 0)
    assert len(str(error.value).splitlines()) == 2


class Linear(MuZeroNetwork):
    """Latent `w o`, dynamics `d s`, and all heads read the latent itself."""

    def __init__(self) -> None:
        super().__init__()
        self.spec = FLAT
        self.value_support = self.reward_support = Support(1.0, 3, transform=False)
        self.latent_shape = (1,)
        self.w = torch.nn.Parameter(torch.tensor(2.0))
        self.d = torch.nn.Parameter(torch.tensor(3.0))

    def represent(self, observation: Tensor) -> Tensor:
        return self.w * observation

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        following = self.d * latent
        return following, following, None

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        return latent, latent

    def project(self, latent: Tensor, with_predictor: bool) -> Tensor:
        return latent


@pytest.mark.parametrize("k", [0, 1, 2, 3])
def test_a_gradient_from_k_steps_ahead_is_halved_k_times(k):
    network = Linear()
    unrolled = network.unroll(torch.tensor([[5.0]]), torch.zeros(3, 1, dtype=torch.int64))
    unrolled.value_logits[k].sum().backward()
    assert unrolled.latents[k].item() == 5.0 * 2.0 * 3.0**k
    assert network.w.grad.item() == 5.0 * 3.0**k * 0.5**k
    # The last dynamics call gets the whole gradient, the one before it half, and so on.
    expected = sum(10.0 * 3.0 ** (k - 1) * 0.5**i for i in range(k))
    assert (network.d.grad.item() if k > 0 else 0.0) == expected


def test_heads_of_all_steps_add_up_without_halving_each_other():
    network = Linear()
    unrolled = network.unroll(torch.tensor([[1.0]]), torch.zeros(2, 1, dtype=torch.int64))
    (unrolled.policy_logits.sum() + unrolled.reward_logits.sum()).backward()
    # Step 0 counts once (policy), steps 1 and 2 twice (policy and reward).
    assert network.w.grad.item() == 1.0 + 2.0 * 3.0 * 0.5 + 2.0 * 9.0 * 0.25

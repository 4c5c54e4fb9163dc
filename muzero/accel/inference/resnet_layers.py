"""Packed ResNet layers and their compiled calls, with a program and buffers per thread.

Shapes: `C` channels, `H` and `W` latent size.
"""

import numpy as np
from torch import Tensor, nn

from muzero.accel.inference.calls import CompiledCall, make_plan
from muzero.accel.inference.images import HeadLayers, Images, bias_of, convolution_matrix
from muzero.accel.inference.layers import (
    VECTOR,
    PackedLayer,
    Workspace,
    address,
    aligned,
    round_up,
)
from muzero.accel.inference.panels import Number
from muzero.accel.inference.records import Records
from muzero.network.layers import ConvNorm, ResidualBlock
from muzero.network.resnet import ResNetNetwork

MIN_ROWS_PER_THREAD = 8
"""Handing work to another thread costs about as much as computing this many rows."""

CHUNK_BYTES = 2**18
"""Target size of each of the three image buffers."""

MAX_CHUNK = 32
"""Maximum number of rows per chunk."""


class Tower:
    """Packed layers of a stack of residual blocks."""

    def __init__(self, num_blocks: int, depth: int, dtype: Number) -> None:
        self._layers = [
            PackedLayer(9, depth, depth, relu=True, dtype=dtype) for _ in range(2 * num_blocks)
        ]

    def jobs(self, images: Images, state: int, branch: int) -> list[Records]:
        """Return jobs that update buffer `state` in place, with `branch` as scratch space."""
        made = []
        for first, second in zip(self._layers[::2], self._layers[1::2], strict=True):
            made.append(images.convolution(first, state, branch))
            made.append(images.convolution(second, branch, state, extra=state))
        return made

    def write(self, blocks: list[ResidualBlock]) -> None:
        """Copy the weights of blocks whose normalization layers are already folded."""
        convolutions = [part.conv for block in blocks for part in (block.first, block.second)]
        for layer, conv in zip(self._layers, convolutions, strict=True):
            layer.write(convolution_matrix(conv.weight), bias_of(conv))


class ResNetLayers:
    """Packed layers of a whole ResNet.

    A step runs one convolution, the residual tower and the heads; the prediction heads read the
    scaled latent. For continuous or multi-discrete actions, `write_choices` sets each action's
    contribution to the first convolution before every call, for at most `batch_size` actions.
    """

    def __init__(self, network: ResNetNetwork, dtype: Number, batch_size: int) -> None:
        channels, *shape = network.latent_shape
        self._height, self._width = shape
        self._dtype = dtype
        self._spaces: list[Workspace] = []
        self._depth = depth = round_up(channels, VECTOR)
        planes = network.spec.observation_shape[0]
        self._plane_depth = round_up(planes, VECTOR)
        # Only representations that keep the board size are compiled. Downsampling ones run in
        # torch.
        self.reads_planes = first_convolution(network).stride == (1, 1)
        num_blocks = len(residual_blocks(network.representation)) if self.reads_planes else 0

        def convolution(inputs: int) -> PackedLayer:
            return PackedLayer(9, inputs, depth, relu=True, dtype=dtype)

        self._entry, self._planes = convolution(depth), convolution(self._plane_depth)
        self._dynamics = Tower(len(network.dynamics_blocks), depth, dtype)
        self._representation = Tower(num_blocks, depth, dtype)
        num_rows = batch_size if network.spec.actions.is_row else network.spec.num_actions
        self._table = aligned((num_rows * self._height * self._width, depth), np.float32)
        rewards = [network.reward_head]
        predictions = [network.policy_head.dense(), network.value_head]
        size = (self._height, self._width)
        self._reward = HeadLayers(rewards, size, depth, dtype)
        self._prediction = HeadLayers(predictions, size, depth, dtype)

    def write(self, network: ResNetNetwork) -> None:
        """Copy the weights of a network that `prepare_inference` has folded."""
        if not network.spec.actions.is_row:
            assert network.action_table is not None
            self.write_choices(network.action_table)
        self._entry.write(convolution_matrix(network.dynamics_input.conv.weight), None)
        self._dynamics.write(residual_blocks(network.dynamics_blocks))
        self._reward.write([network.reward_head])
        self._prediction.write([network.policy_head.dense(), network.value_head])
        if self.reads_planes:
            first = first_convolution(network)
            self._planes.write(convolution_matrix(first.weight), bias_of(first))
            self._representation.write(residual_blocks(network.representation))

    def write_choices(self, table: Tensor) -> None:
        """Set the contributions `[n, H W, C]` of actions 0 to `n - 1` to the first convolution."""
        rows = table.flatten(0, 1)
        self._table[: len(rows), : rows.shape[1]] = rows.float().numpy()

    def calls(self, network: ResNetNetwork, num_threads: int) -> tuple[CompiledCall, CompiledCall]:
        """Return the compiled calls for root inference and for a step."""
        workers = [self._worker(network) for _ in range(num_threads)]
        roots, steps = zip(*workers, strict=True)
        root = CompiledCall(list(roots), min_rows=MIN_ROWS_PER_THREAD)
        return root, CompiledCall(
            list(steps), min_rows=MIN_ROWS_PER_THREAD, num_players=network.spec.num_players
        )

    def _worker(self, network: ResNetNetwork) -> tuple[Records, Records]:
        """Return one thread's root and step plans, which use that thread's own buffers."""
        dtype, spec = self._dtype, network.spec
        num_pixels = (self._height + 1) * (self._width + 1)
        chunk = CHUNK_BYTES // (num_pixels * self._depth * dtype.itemsize)
        chunk = min(max(chunk, 1), MAX_CHUNK)
        space = Workspace(chunk * num_pixels)
        self._spaces.append(space)
        images = Images(self._height, self._width, chunk, space, dtype)
        stream, state, branch = (images.buffer(self._depth) for _ in range(3))
        bias_rows = space.keep(aligned(chunk * num_pixels, np.int64))
        entry = images.convolution(self._entry, stream, state, extra=stream)
        entry["bias"], entry["bias_rows"] = address(self._table), address(bias_rows)
        reward, prediction = self._reward.jobs(images, state), self._prediction.jobs(images, state)
        to_state = [entry, *self._dynamics.jobs(images, state, branch)]

        num_planes = spec.observation_shape[0]
        scratch = space.keep(aligned(max(num_planes, 2), np.float32))

        def plan(first_jobs: list[Records], **fields: int) -> Records:
            return make_plan(
                space.program([*first_jobs, *prediction]),
                network,
                dtype,
                chunk=chunk,
                num_first=len(first_jobs),
                height=self._height,
                width=self._width,
                scratch=address(scratch),
                num_actions=spec.num_actions,
                **fields,
            )

        turn_at = network.reward_support.size if spec.has_turn_head else -1
        step = plan([*to_state, *reward], reward_first=0, turn_at=turn_at)
        if not self.reads_planes:
            return plan([], reward_first=-1, turn_at=-1), step
        to_root = [
            images.convolution(self._planes, images.buffer(self._plane_depth), state),
            *self._representation.jobs(images, state, branch),
        ]
        return plan(to_root, num_inputs=num_planes, reward_first=-1, turn_at=-1), step


def residual_blocks(module: nn.Module) -> list[ResidualBlock]:
    """Return all residual blocks of a module, in order."""
    return [block for block in module.modules() if isinstance(block, ResidualBlock)]


def first_convolution(network: ResNetNetwork) -> nn.Conv2d:
    """Return the convolution that reads the observation."""
    return next(m for m in network.representation.modules() if isinstance(m, ConvNorm)).conv

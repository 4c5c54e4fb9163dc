"""The encoder that reads stacked frames as a sequence.

Shapes: `B` batch size, `S` stacked frames.
"""

from collections.abc import Mapping

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.encoders.parts import PartsEncoder
from muzero.network.structured import StructuredSpec

NUM_HEADS = 4


class MemoryEncoder(nn.Module):
    """Encodes each stacked frame with shared weights, then reads the sequence.

    The reader is a GRU, or one transformer layer with learned positions. No state is carried from
    one observation to the next, so replayed and reanalyzed positions need no burn-in.

    Args:
        encoder: Argument of the `PartsEncoder` of each frame.
    """

    def __init__(self, spec: StructuredSpec, config: MLPConfig, encoder: str) -> None:
        super().__init__()
        self.num_frames, self.num_features = spec.num_stacked_frames, config.latent_size
        self.shapes = {part.name: part.shape for part in spec.layout.parts}
        width = self.num_features
        # BatchNorm would see `S` correlated frames per sample, so the tokens use LayerNorm.
        self.frame = PartsEncoder(self.shapes, config, encoder, "none")
        self.token = nn.Sequential(nn.Linear(self.frame.num_features, width), nn.LayerNorm(width))
        self.reader = (
            _Recurrent(width) if config.memory == "gru" else _Attention(width, self.num_frames)
        )

    def forward(self, parts: Mapping[str, Tensor]) -> Tensor:
        """Maps stacked floating-point parts to features `[B, num_features]`."""
        frames = {name: parts[name].reshape(-1, *shape) for name, shape in self.shapes.items()}
        tokens = self.token(self.frame(frames)).unflatten(0, (-1, self.num_frames))
        features: Tensor = self.reader(tokens)
        return features


class _Recurrent(nn.Module):
    """Returns a GRU's last state."""

    def __init__(self, width: int) -> None:
        super().__init__()
        # Unlike nn.GRU, a cell has no flat weight buffer that copies of the network would lose.
        self.cell = nn.GRUCell(width, width)
        with torch.no_grad():
            # The update gate starts mostly closed, so that gradients reach the oldest frames.
            self.cell.bias_hh[width : 2 * width] += 2.0

    def forward(self, tokens: Tensor) -> Tensor:
        state = torch.zeros_like(tokens[:, 0])
        for token in tokens.unbind(1):
            state = self.cell(token, state)
        return state


class _Attention(nn.Module):
    """Returns the newest token after it has attended to all tokens.

    The representation's hidden layers follow, and serve as the feed-forward block.
    """

    def __init__(self, width: int, num_frames: int) -> None:
        super().__init__()
        self.positions = nn.Parameter(torch.randn(num_frames, width))
        self.attention = nn.MultiheadAttention(width, NUM_HEADS, batch_first=True)

    def forward(self, tokens: Tensor) -> Tensor:
        tokens = tokens + self.positions
        newest = tokens[:, -1:]
        attended: Tensor = self.attention(newest, tokens, tokens, need_weights=False)[0]
        return (newest + attended)[:, 0]

"""SimSiam head for EfficientZero's consistency loss. Shapes: `B` batch, `P` projection size."""

from torch import Tensor, nn
from torch.nn import functional as F


class SimSiam(nn.Module):
    """Projection (P1) and predictor (P2) of a flattened latent state.

    Args:
        is_deep: Whether P1 has three layers and P2 a normalization, as in the paper.
    """

    def __init__(self, latent_size: int, projection_size: int, norm: str, is_deep: bool = False):
        super().__init__()
        width = projection_size

        def normalization(size: int = width) -> nn.Module:
            return nn.BatchNorm1d(size) if norm == "batch" else nn.LayerNorm(size)

        self.projection = nn.Sequential(
            nn.Linear(latent_size, width),
            normalization(),
            nn.ReLU(),
            nn.Linear(width, width),
            normalization(),
        )
        # The predictor's bottleneck keeps the two views from collapsing (SimSiam, section 4.2).
        bottleneck = max(width // 2, 1)
        self.predictor = nn.Sequential(
            nn.Linear(width, bottleneck), nn.ReLU(), nn.Linear(bottleneck, width)
        )
        if is_deep:
            self.projection.extend([nn.ReLU(), nn.Linear(width, width), normalization()])
            self.predictor.insert(1, normalization(bottleneck))

    def forward(self, latent: Tensor, with_predictor: bool) -> Tensor:
        """Projects latent states `[B, *L]` to `[B, P]`, optionally through the predictor."""
        projected = self.projection(latent.flatten(1))
        return self.predictor(projected) if with_predictor else projected


def negative_cosine(prediction: Tensor, target: Tensor) -> Tensor:
    """Returns `-cos(prediction, target)` along the last axis. `target` gets no gradient."""
    return -F.cosine_similarity(prediction.float(), target.detach().float(), dim=-1, eps=1e-8)

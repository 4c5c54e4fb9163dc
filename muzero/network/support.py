"""Scalars as categorical distributions over a support (MuZero, appendix F).

A scalar is compressed by the value transform `h`, then split between the two nearest of `S` evenly
spaced atoms (two-hot encoding). Decoding takes the expectation over the atoms and inverts `h`.
"""

from dataclasses import dataclass

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

EPSILON = 0.001
"""Coefficient of the linear term of the value transform `h`, which makes it invertible."""


def squash(x: Tensor) -> Tensor:
    """Computes `h(x) = sign(x) (sqrt(|x| + 1) - 1) + 0.001 x` (Pohlen et al., proposition A.2)."""
    # sqrt(a + 1) - 1 suffers from cancellation near 0 (a 6% error at 1e-4 in float32). The
    # equivalent a / (sqrt(a + 1) + 1) does not.
    size = x.abs()
    return x.sign() * (size / ((size + 1.0).sqrt() + 1.0) + EPSILON * size)


def unsquash(y: Tensor) -> Tensor:
    """Inverts `squash` to float32 precision. The textbook formula loses all digits near 0."""
    size = y.abs()
    root = (1.0 + 4.0 * EPSILON * (size + (1.0 + EPSILON))).sqrt()
    d = 2.0 * size / (root + (1.0 + 2.0 * EPSILON))
    return y.sign() * d * (d + 2.0)


def require_finite(values: npt.NDArray[np.floating], name: str) -> None:
    """Raises a ValueError with `name` and the first bad entry if there is a NaN or infinity."""
    # A float64 sum is finite if all entries are, and it is cheaper than building a mask.
    if np.isfinite(values.sum(dtype=np.float64)):
        return
    bad = np.argwhere(~np.isfinite(values))
    where = tuple(int(i) for i in bad[0])
    raise ValueError(
        f"{name} has {len(bad)} entries that are not finite (first: {values[where]} at {where}); "
        "check the environment's rewards and the search values"
    )


@dataclass(frozen=True, slots=True)
class Support:
    """`size` atoms, evenly spaced over `[-max, max]` in transformed units."""

    max: float
    """Position of the last atom, in transformed units if `transform` is true."""
    size: int
    """Number of atoms `S`, odd, so that 0 is one of them."""
    transform: bool = True
    """Whether the value transform `h` is applied to scalars first."""

    def __post_init__(self) -> None:
        if not (self.max > 0.0 and np.isfinite(self.max)):
            raise ValueError(f"support max is {self.max}; it must be a positive number")
        if self.size < 3 or self.size % 2 == 0:
            raise ValueError(
                f"support size is {self.size}; it must be odd (so that 0 is an atom) and at least 3"
            )

    @property
    def half(self) -> int:
        """Number of atoms on each side of 0."""
        return self.size // 2

    @property
    def atom_width(self) -> float:
        """Distance between adjacent atoms, in transformed units."""
        return self.max / self.half

    @property
    def largest(self) -> float:
        """Largest scalar that the support represents. The smallest is its negative."""
        if not self.transform:
            return self.max
        return float(unsquash(torch.tensor(self.max, dtype=torch.float64)))

    def to_atoms(self, x: Tensor) -> Tensor:
        """Converts scalars to unclamped positions, measured in atoms from the middle one."""
        return (squash(x) if self.transform else x) * (1.0 / self.atom_width)

    def from_atoms(self, position: Tensor) -> Tensor:
        """Inverts `to_atoms`."""
        scaled = position * self.atom_width
        return unsquash(scaled) if self.transform else scaled

    def locate(self, x: Tensor) -> tuple[Tensor, Tensor]:
        """Returns each scalar's lower atom (int64, at most `S - 2`) and the upper atom's weight.

        Scalars outside the support are clamped. A NaN gets a valid index and a NaN weight, so that
        it shows up in the loss instead of causing an indexing error.
        """
        # Positions are relative to the middle atom: h(1e-4) + 300 would lose half of its digits.
        position = self.to_atoms(x.float()).clamp(-self.half, self.half)
        lower = position.floor().clamp(max=self.half - 1)
        index = lower.nan_to_num(0.0).to(torch.int64) + self.half
        return index, position - lower

    def encode(self, x: Tensor, name: str = "target") -> Tensor:
        """Encodes scalars `[...]` as two-hot distributions `[..., S]`, clamped to the support.

        Raises:
            ValueError: If a scalar is NaN or infinite. The message calls the scalars `name`.
        """
        require_finite(x.detach().cpu().numpy(), name)
        return self.two_hot(x)

    def two_hot(self, x: Tensor) -> Tensor:
        """Like `encode`, without checking that the scalars are finite."""
        index, upper_weight = self.locate(x)
        distribution = torch.zeros(*x.shape, self.size, dtype=torch.float32, device=x.device)
        distribution.scatter_(-1, index.unsqueeze(-1), (1.0 - upper_weight).unsqueeze(-1))
        return distribution.scatter_(-1, index.unsqueeze(-1) + 1, upper_weight.unsqueeze(-1))

    def decode(self, logits: Tensor) -> Tensor:
        """Decodes logits `[..., S]` to float32 scalars `[...]`. Equal logits give exactly 0."""
        logits = logits.float()
        weights = (logits - logits.amax(-1, keepdim=True)).exp()
        # Equal logits give weights of 1.0, whose sum over integer atoms is exactly 0 in any order.
        atoms = torch.arange(-self.half, self.half + 1, dtype=torch.float32, device=logits.device)
        return self.from_atoms(weights @ atoms / weights.sum(-1))

    def is_clamped(self, x: Tensor) -> Tensor:
        """Returns a boolean mask of the scalars that are outside the support."""
        # Rounding in h can put a scalar equal to `largest` slightly above the last atom.
        return self.to_atoms(x.float()).abs() > self.half * (1.0 + 1e-5)


@dataclass(frozen=True, slots=True)
class Scalar(Support):
    """Stands in for a support where a network predicts the scalar itself, as its first output."""

    max: float = float("inf")
    size: int = 1
    transform: bool = False

    def __post_init__(self) -> None:
        """Accepts any size."""

    def decode(self, logits: Tensor) -> Tensor:
        """Returns the scalars `[...]` of outputs `[..., size]`."""
        return logits[..., 0].float()

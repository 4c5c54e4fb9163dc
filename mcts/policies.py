"""Search settings, root noise, and action selection from search results."""

import math
from dataclasses import dataclass, fields
from numbers import Integral

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray, IntArray, SearchOutput

KINDS = ("puct", "gumbel")
NORMALIZATIONS = ("tree", "siblings", "bounds", "none")
URGENCIES = ("minimum", "parent", "mean")
CHANCE_VALUES = ("mean", "expected")


@dataclass(frozen=True, kw_only=True, slots=True)
class SearchSettings:
    """Search algorithm and hyperparameters. The values are validated on construction."""

    kind: str = "gumbel"
    """Search algorithm: `puct` (MuZero) or `gumbel` (Gumbel MuZero)."""
    num_simulations: int = 32
    """Simulations per search."""
    max_depth: int | None = None
    """Maximum depth in edges, or None for no limit. A leaf at the limit is re-evaluated."""
    num_chance_outcomes: int = 0
    """Number of outcomes per chance node (the chance codes of Stochastic MuZero).

    If positive, a chance node follows every action; 0 disables chance nodes.
    """
    chance_value: str = "mean"
    """How the value of a chance node is computed: `mean` or `expected`.

    `mean` averages over its visits, as in the paper. `expected` weights each outcome by its
    probability and uses the afterstate value for unvisited outcomes, which has much lower variance
    with few simulations.
    """
    normalization: str = "tree"
    """How Q-values are normalized to [0, 1].

    `tree` uses the minimum and maximum over the tree, `siblings` those at one node, and `bounds`
    uses `value_min` and `value_max`. `none` disables normalization.
    """
    value_min: float = -1.0
    """Lower value bound for `normalization="bounds"`."""
    value_max: float = 1.0
    """Upper value bound for `normalization="bounds"`."""
    min_value_range: float = 0.01
    """Lower limit on the Q-value range that `tree` and `siblings` normalization divide by."""
    pb_c_init: float = 1.25
    """PUCT's c1."""
    pb_c_base: float = 19652.0
    """PUCT's c2."""
    first_play_urgency: str = "minimum"
    """Q-value of an unvisited action under PUCT.

    - `minimum`: the lowest known value. This is 0 after normalization; with `normalization="none"`
      it is the minimum over the node and its visited actions.
    - `parent`: the node's value.
    - `mean`: the mean over the visited actions, or the node's value if there are none.
    """
    forced_playouts: float = 0.0
    """PUCT: coefficient k of KataGo's forced playouts (KataGo uses 2); 0 disables them.

    For exploration, a visited root action with fewer than `sqrt(k * prior * total root visits)`
    visits is selected first. The forced visits are pruned from the policy target.
    """
    root_dirichlet_alpha: float = 0.3
    """Concentration of the Dirichlet noise at PUCT's root."""
    root_exploration_fraction: float = 0.25
    """Weight of the Dirichlet noise in the root prior."""
    max_num_considered_actions: int = 16
    """Gumbel: number of actions that sequential halving starts with."""
    gumbel_scale: float = 1.0
    """Gumbel: scale of the root noise."""
    value_scale: float = 0.1
    """Gumbel: c_scale of `sigma(q) = (maxvisit_init + max visits) * value_scale * q`."""
    maxvisit_init: float = 50.0
    """Gumbel: c_visit of sigma."""
    use_mixed_value: bool = True
    """Gumbel: complete unvisited Q-values with the mixed value instead of the network value."""
    stop_early: bool = False
    """Stop searching a row once the remaining simulations cannot change `best_action`.

    The other outputs then reflect fewer simulations, so use this for playing, not for generating
    training targets.
    """
    winning_return: float | None = None
    """The return of a won game, or None to rank all moves by their statistics.

    If it is set, `best_action` is the quickest move that the tree proves to win, and never one
    that it proves to lose while another may not. The search and its other outputs stay the same.
    """
    win_tolerance: float = 0.0
    """0 if the model is exact: a discount of 0 then ends the game, and no edge samples chance.

    For a learned model, an edge ends the game if its reward misses `winning_return`, or its
    negative, by at most this fraction.
    """
    win_is_highest: bool = True
    """Whether no return can exceed `winning_return`. If one can, as in a game of points, a proved
    result gives way to an estimate that is clearly higher, and a learned model's reward ends the
    game only if the value after it is close to 0.
    """

    def __post_init__(self) -> None:
        problems = list(self._problems())
        if problems:
            raise ValueError("invalid search settings:\n  " + "\n  ".join(problems))

    def _problems(self) -> list[str]:
        found = []

        def require(is_valid: bool, name: str, allowed: str) -> None:
            if not is_valid:
                found.append(f"{name}={getattr(self, name)!r}: must be {allowed}")

        for setting in fields(self):
            value = getattr(self, setting.name)
            if isinstance(value, float):
                require(math.isfinite(value), setting.name, "a finite number")
        require(self.kind in KINDS, "kind", f"one of {', '.join(KINDS)}")
        require(
            self.normalization in NORMALIZATIONS,
            "normalization",
            f"one of {', '.join(NORMALIZATIONS)}",
        )
        require(
            self.first_play_urgency in URGENCIES,
            "first_play_urgency",
            f"one of {', '.join(URGENCIES)}",
        )
        require(
            self.chance_value in CHANCE_VALUES, "chance_value", f"one of {', '.join(CHANCE_VALUES)}"
        )
        require(isinstance(self.num_simulations, Integral), "num_simulations", "an integer")
        require(self.num_simulations >= 1, "num_simulations", "at least 1")
        require(
            self.max_depth is None or self.max_depth >= 1,
            "max_depth",
            "at least 1, or null for no limit",
        )
        require(self.num_chance_outcomes >= 0, "num_chance_outcomes", "at least 0")
        require(self.value_min < self.value_max, "value_min", f"below value_max={self.value_max!r}")
        require(self.min_value_range >= 0, "min_value_range", "at least 0")
        require(self.pb_c_init >= 0, "pb_c_init", "at least 0")
        require(self.pb_c_base > 0, "pb_c_base", "above 0")
        require(self.forced_playouts >= 0, "forced_playouts", "at least 0")
        require(
            self.forced_playouts == 0 or self.kind == "puct",
            "forced_playouts",
            f"0 with kind={self.kind!r}: sequential halving decides how often a root action is "
            "visited",
        )
        require(self.root_dirichlet_alpha > 0, "root_dirichlet_alpha", "above 0")
        require(
            0 <= self.root_exploration_fraction <= 1,
            "root_exploration_fraction",
            "between 0 and 1",
        )
        require(self.max_num_considered_actions >= 1, "max_num_considered_actions", "at least 1")
        require(self.gumbel_scale >= 0, "gumbel_scale", "at least 0")
        require(self.value_scale >= 0, "value_scale", "at least 0")
        require(self.maxvisit_init >= 0, "maxvisit_init", "at least 0")
        require(
            self.winning_return is None or self.winning_return > 0,
            "winning_return",
            "above 0, or None",
        )
        require(0 <= self.win_tolerance < 1, "win_tolerance", "at least 0 and below 1")
        return found


def draw_noise(
    settings: SearchSettings,
    legal: BoolArray,
    rng: np.random.Generator,
    dtype: npt.DTypeLike = np.float32,
) -> FloatArray:
    """Sample root noise for `Search.begin`.

    Every action gets its own random draw, so a row's noise does not depend on the masks of other
    rows.

    Args:
        settings: Determines the noise distribution.
        legal: `[B, A]` mask of legal actions.
        rng: Random number generator.
        dtype: Floating-point type of the result.

    Returns:
        `[B, A]` noise. For PUCT, a Dirichlet sample over each row's legal actions and 0 elsewhere.
            For Gumbel, standard Gumbel samples, which the search scales.
    """
    if settings.kind == "gumbel":
        return rng.gumbel(size=legal.shape).astype(dtype)
    # A Dirichlet sample is a vector of independent gamma draws, divided by their sum.
    draws = rng.standard_gamma(settings.root_dirichlet_alpha, size=legal.shape)
    draws[~legal] = 0.0
    total = draws.sum(axis=1, keepdims=True)
    if not total.all():
        # A tiny alpha can underflow every draw of a row with few actions.
        draws = np.where(total > 0, draws, legal)
        total = draws.sum(axis=1, keepdims=True)
    return (draws / np.maximum(total, np.finfo(np.float64).tiny)).astype(dtype)


def select_actions(
    output: SearchOutput,
    legal: BoolArray,
    temperature: FloatArray | float,
    rng: np.random.Generator,
    *,
    weights: FloatArray | None = None,
) -> IntArray:
    """Sample actions with probability proportional to `visits ** (1 / temperature)`.

    Args:
        output: Search results.
        legal: `[B, A]` mask of legal actions.
        temperature: Scalar or `[B]`. A temperature of 0 selects `output.best_action`.
        rng: Random number generator. One number is drawn per row, whatever the temperature.
        weights: `[B, A]` weights to use instead of the visit counts. Pass `output.policy` to
            exclude forced playouts.

    Returns:
        `[B]` actions to play.

    Raises:
        ValueError: If a temperature or weight is negative or NaN.
    """
    temperatures = np.broadcast_to(np.asarray(temperature, np.float64), output.best_action.shape)
    if not (temperatures >= 0).all():
        raise ValueError(f"temperature={temperature!r}: must be at least 0 in every row")
    uniform = rng.random(temperatures.shape)
    if weights is not None and not (weights >= 0).all():
        raise ValueError("weights must be at least 0 everywhere")
    if not temperatures.any():
        return output.best_action.astype(np.int32)
    counts = np.where(legal, output.visits if weights is None else weights, 0).astype(np.float64)
    most = counts.max(axis=1, keepdims=True)
    # Work in log space, because visits ** 100 overflows.
    with np.errstate(divide="ignore"):
        logits = np.log(counts) - np.log(np.where(most > 0, most, 1))
    divisor = np.clip(temperatures, 1e-12, 1e12)[:, None]
    cumulative = np.cumsum(np.exp(logits / divisor), axis=1)
    total = cumulative[:, -1]
    # Rounding must not push the threshold past the last action with nonzero probability.
    threshold = np.minimum(uniform * total, np.nextafter(total, 0.0))
    sampled = np.argmax(cumulative > threshold[:, None], axis=1)
    is_sampled = (temperatures > 0) & (most[:, 0] > 0)
    return np.where(is_sampled, sampled, output.best_action).astype(np.int32)

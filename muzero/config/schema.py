"""Every setting of a run, typed, with one sentence each.

Plain dataclasses that hydra fills; `slots` turns a mistyped `+section.key=1` into an error. A class checks what it
can see by itself in `muzero.config.validate`; nothing here imports anything heavy. Sections of several kinds have
modules of their own: `environments`, `networks` and `runtime`; `learner`, `replay` and `league` are long enough for one.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.league import LeagueConfig
from muzero.config.learner import LearnerConfig
from muzero.config.limits import (
    AT_LEAST_0,
    AT_LEAST_1,
    FINITE,
    FRACTION,
    POSITIVE,
    Range,
    limited,
    limited_list,
    one_of,
)
from muzero.config.networks import CustomNetworkConfig, MLPConfig, NetworkConfig, ResNetConfig
from muzero.config.replay import ReanalyzeConfig, ReplayConfig, TargetsConfig
from muzero.config.runtime import RayRuntimeConfig, RuntimeConfig


@dataclass(kw_only=True, slots=True)
class SearchConfig:
    """Tree search: PUCT (MuZero) or Gumbel MuZero."""

    kind: str = one_of("puct", "gumbel", default="gumbel")
    """`puct` or `gumbel`."""
    num_simulations: int = limited(32, AT_LEAST_1)
    """Simulations per move, unless a role sets its own."""
    dynamics: str = one_of("learned", "rules", default="learned")
    """Moves inside the tree: `learned` (the network's dynamics, MuZero) or `rules` (the game's own, AlphaZero; OpenSpiel's games without chance)."""
    max_depth: int | None = limited(None, AT_LEAST_1)
    """Deepest node in edges; null is no limit."""
    chance_value: str = one_of("mean", "expected", default="expected")
    """What a chance node is worth: `expected` weighs each outcome by its likelihood, `mean` takes the mean of its visits (the paper's), which is noisier with few simulations."""
    normalization: str = one_of("tree", "siblings", "bounds", "none", default="tree")
    """How q is scaled to [0, 1]: `tree` (min and max of the tree), `siblings` (of one node), `bounds` (value_min, value_max), `none`."""
    value_min: float = limited(-1.0, FINITE)
    """Lowest value, for `normalization=bounds`."""
    value_max: float = limited(1.0, FINITE)
    """Highest value, for `normalization=bounds`."""
    min_value_range: float | None = limited(0.01, AT_LEAST_0)
    """Smallest range that normalisation stretches to [0, 1]; keeps noise between equal values small. Null lets a new run choose it by the size of a reward."""
    pb_c_init: float = limited(1.25, AT_LEAST_0)
    """PUCT's c1."""
    pb_c_base: float = limited(19652.0, POSITIVE)
    """PUCT's c2."""
    first_play_urgency: str = one_of("minimum", "parent", "mean", default="minimum")
    """q of an unvisited action under PUCT: `minimum` (0 after normalisation, the paper's), `parent` (the node's value), `mean` (of the visited)."""
    root_dirichlet_alpha: float = limited(0.3, POSITIVE)
    """Dirichlet noise at PUCT's root in self-play."""
    root_exploration_fraction: float = limited(0.25, FRACTION)
    """Share of that noise in the root prior."""
    forced_playouts: float = limited(0.0, AT_LEAST_0)
    """PUCT in self-play: a visited root action with fewer than sqrt(forced_playouts * prior * simulations so far) visits goes first, and what that cost is pruned from the policy target (KataGo, with 2); 0 is off."""
    max_num_considered_actions: int | None = limited(16, AT_LEAST_1)
    """Gumbel: number of actions that sequential halving starts with. null uses half of each search's simulations (2 to 16), so that the search looks more than one step ahead."""
    gumbel_scale: float = limited(1.0, AT_LEAST_0)
    """Gumbel: scale of the root noise in self-play."""
    value_scale: float = limited(0.1, AT_LEAST_0)
    """Gumbel: c_scale of sigma(q) = (maxvisit_init + max visits) * value_scale * q."""
    maxvisit_init: float = limited(50.0, AT_LEAST_0)
    """Gumbel: c_visit of sigma."""
    use_mixed_value: bool = True
    """Gumbel: complete unvisited q with the mixed value instead of the node's own value."""
    root_value: str = one_of("mean", "policy", "best", default="mean")
    """Root value used in value targets: `mean` (of the network's value and all backups; too low under Gumbel, which visits poor actions on purpose), `policy` (expected Q-value under the search policy) or `best` (Q-value of the chosen action)."""
    num_sampled_actions: int | None = limited(None, Range(2))
    """Actions that a search draws at every position and then looks at (Sampled MuZero); null looks at all, and draws 20 where they cannot be counted."""
    wide_sample_share: float = limited(0.25, FRACTION)
    """Share of those that come from a wider policy than the network's, so that others than its favourites are tried."""
    num_threads: int = limited(1, AT_LEAST_1)
    """Threads that share the rows of a batch; never changes a result."""
    pipelined: bool = False
    """Self-play searches in two halves, each in a thread of its own with its own copy of the network: for two idle CPU cores, or a GPU."""
    bfloat16: bool | None = False
    """Networks of searches multiply in bfloat16; null does where that is faster (processors with AVX512_BF16; CUDA from Ampere on). Checked by scripts/check_bfloat16.py."""
    backend: str = one_of("auto", "torch", default="auto")
    """`auto` uses compiled kernels for the built-in networks on a CPU, and CUDA graphs on a GPU; `torch` calls the network's PyTorch modules, to check a suspicious result."""
    cuda_graph: bool = True
    """On CUDA, a step of the network inside the tree is captured as a graph once and then replayed."""


@dataclass(kw_only=True, slots=True)
class SelfPlayConfig:
    """How games are played for training."""

    num_games: int = limited(64, AT_LEAST_1)
    """Games in lock step."""
    num_simulations: int | None = limited(None, AT_LEAST_1)
    """Simulations per move; null takes `search.num_simulations`."""
    progressive_simulations: list[int] = limited_list([], AT_LEAST_1)
    """Simulations per move in the stages of training before `num_simulations` holds, increasing (MiniZero's progressive simulation); empty is off."""
    progressive_steps: list[int] = limited_list([], AT_LEAST_1)
    """Learner steps at which those stages end, one per entry of `progressive_simulations`."""
    full_search_fraction: float = limited(1.0, Range(0, 1, low_open=True))
    """Share of the moves that are searched in full, with noise and for a policy target; the others get a fast search without noise, for a move and a value (KataGo's playout caps)."""
    fast_simulations: int | None = limited(None, AT_LEAST_1)
    """Simulations of a fast search; needed where `full_search_fraction` is below 1."""
    reuse_subtree: bool = False
    """Begin a search with the tree below the move played; its simulations count, so fewer are made anew."""
    temperatures: list[float] = limited_list([1.0], AT_LEAST_0)
    """Visit-count temperatures, one per stage of training; 0 takes the search's own choice, as Gumbel always does."""
    temperature_steps: list[int] = limited_list([], AT_LEAST_1)
    """Learner steps at which the next temperature begins, one fewer than `temperatures`."""
    temperature_drop_move: int | None = limited(None, AT_LEAST_0)
    """Moves of an episode after which the temperature is 0; null never."""
    opening_fraction: float = limited(0.0, FRACTION)
    """Share of the episodes that begin with random moves, which are not trained on."""
    max_opening_moves: int = limited(0, AT_LEAST_0)
    """Those episodes begin with 1 to so many random moves."""
    fork_fraction: float = limited(0.0, FRACTION)
    """Share of the episodes that repeat a recent one, without a search, up to a move at which they play another one (KataGo's forks); not trained on before that."""
    max_fork_moves: int = limited(0, AT_LEAST_0)
    """Those episodes leave the other one at one of its first so many moves."""
    exploration: float = limited(0.0, FRACTION)
    """Share of the episodes that are played with random moves, each repeated for a while, but searched and trained on as any other; for environments in which single moves lead nowhere, as in MountainCar."""
    epsilon: float = limited(0.0, Range(0, 1, high_open=True))
    """Chance of a random move instead of the search's in the first of the games; the others have less, down to the eighth power in the last (Ape-X, with 0.4)."""
    segment_length: int = limited(200, AT_LEAST_1)
    """Positions after which a running episode is handed to replay in a segment."""
    weights_interval: int = limited(1, AT_LEAST_1)
    """Self-play takes new weights when they are so many learner steps newer."""


@dataclass(kw_only=True, slots=True)
class GatekeepingConfig:
    """Matches that newer weights have to win before self-play and reanalyze use them (AlphaGo Zero)."""

    interval: int = limited(0, AT_LEAST_0)
    """Learner steps between two matches of the newest weights against those in use; 0 is off: the newest always play."""
    games: int = limited(100, Range(2))
    """Games of a match, each opening once in each seat."""
    threshold: float = limited(0.55, FRACTION)
    """Share of the points of a match, draws as halves, with which the newer weights are accepted."""
    num_simulations: int | None = limited(None, AT_LEAST_0)
    """Simulations per move of a match; null takes `search.num_simulations`, 0 plays by the network alone."""
    max_opening_moves: int = limited(4, AT_LEAST_0)
    """Each pair of games begins with up to so many random moves, so that games differ."""


@dataclass(kw_only=True, slots=True)
class EvaluationConfig:
    """Evaluation during training and by `muzero-evaluate`."""

    interval: int = limited(1_000, AT_LEAST_0)
    """Learner steps between evaluations; 0 turns them off. There is always one at the end."""
    games: int = limited(100, AT_LEAST_0)
    """Games per opponent, or episodes of a single-agent environment; 0 evaluates nothing, not even at the end."""
    num_simulations: int | None = limited(None, AT_LEAST_0)
    """Simulations per move; null takes `search.num_simulations`, 0 plays by the network alone."""
    opponents: list[str] = field(default_factory=lambda: ["random"])
    """Opponents of two-player games: `random`, `rollout:<simulations>`, `alphabeta:<depth>`, `perfect` (small games; connect four with the extra `solver`), or a run folder."""
    max_opening_moves: int = limited(4, AT_LEAST_0)
    """Each pair of games begins with up to so many random moves, so that games differ."""
    min_distinct_games: int | None = limited(None, AT_LEAST_1)
    """Games per opponent that have to differ: with fewer `muzero-evaluate` fails and training warns; null asks for none. Duplicates never count."""
    noise: float | None = limited(0.0, AT_LEAST_0)
    """Noise in the choice of a search, self-play's being 1; 0 plays its best. A little keeps agents that nobody opposes from going round in circles where moves are worth nearly the same: null is 0.5 for these, and 0 in games of two."""
    stop_early: bool = False
    """End a search as soon as no remaining simulation can change its move: the same play with fewer simulations."""
    exhaustive: bool = False
    """Small games: also `optimal_move_rate` and `losing_lines` over all positions."""
    max_episode_steps: int | None = limited(None, AT_LEAST_1)
    """Cut evaluation episodes after so many steps; null leaves it to the environment."""

    def noise_for(self, num_players: int) -> float:
        """`noise` in a game of so many players."""
        if self.noise is None:
            return 0.5 if num_players == 1 else 0.0
        return self.noise


@dataclass(kw_only=True, slots=True)
class LoggerConfig:
    """Where metrics go besides `metrics.jsonl`, which is always written."""

    tensorboard: bool | None = None
    """Write TensorBoard events; null does where tensorboard is installed."""
    wandb: bool = False
    """Log to Weights & Biases (extra `wandb`)."""
    wandb_project: str = "muzero"
    """Project there."""
    wandb_mode: str = one_of("offline", "online", default="offline")
    """`offline` or `online`."""
    progress: str = one_of("auto", "live", "plain", "none", default="auto")
    """`live` display, `plain` lines, `none`, or `auto` (live on a terminal)."""
    progress_interval_seconds: float = limited(5.0, POSITIVE)
    """Seconds between two plain lines."""


@dataclass(kw_only=True, slots=True)
class Config:
    """A whole run."""

    seed: int = limited(0, AT_LEAST_0)
    """Root of all randomness of the run."""
    env: EnvConfig = field(default_factory=EnvConfig)
    network: NetworkConfig = field(default_factory=NetworkConfig)
    search: SearchConfig = field(default_factory=SearchConfig)
    selfplay: SelfPlayConfig = field(default_factory=SelfPlayConfig)
    replay: ReplayConfig = field(default_factory=ReplayConfig)
    targets: TargetsConfig = field(default_factory=TargetsConfig)
    learner: LearnerConfig = field(default_factory=LearnerConfig)
    reanalyze: ReanalyzeConfig = field(default_factory=ReanalyzeConfig)
    runtime: RuntimeConfig = field(default_factory=RuntimeConfig)
    gatekeeping: GatekeepingConfig = field(default_factory=GatekeepingConfig)
    league: LeagueConfig = field(default_factory=LeagueConfig)
    evaluation: EvaluationConfig = field(default_factory=EvaluationConfig)
    logger: LoggerConfig = field(default_factory=LoggerConfig)
    run_dir: str = "${hydra:runtime.output_dir}"
    """Folder of the run; by default `runs/<env.name>/<time>`."""
    resume: str | None = None
    """Run folder to continue, with its saved config and this command's other settings (not those of `env` and `network`)."""


ENVS: dict[str, type[EnvConfig]] = {
    "open_spiel": OpenSpielConfig,
    "gym": GymConfig,
    "atari": AtariConfig,
}
NETWORKS: dict[str, type[NetworkConfig]] = {
    "mlp": MLPConfig,
    "resnet": ResNetConfig,
    "custom": CustomNetworkConfig,
}
RUNTIMES: dict[str, type[RuntimeConfig]] = {"local": RuntimeConfig, "ray": RayRuntimeConfig}
VARIANTS: dict[str, Mapping[str, type[Any]]] = {
    "env": ENVS,
    "network": NETWORKS,
    "runtime": RUNTIMES,
}
"""Sections whose class depends on their `kind`."""

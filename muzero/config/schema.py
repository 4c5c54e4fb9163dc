"""The schema of all settings, each with its type and description.

These are plain dataclasses that Hydra fills in; `slots` turns a mistyped `+section.key=1` into an
error. `muzero.config.validate` checks the values. Nothing here imports a heavy library. The larger
sections, and those that have several kinds, are in separate modules.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from muzero.config.data import DataConfig
from muzero.config.environments import AtariConfig, EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.graph import GraphConfig
from muzero.config.growth import GrowthConfig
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
from muzero.config.networks import (
    CustomNetworkConfig,
    MLPConfig,
    NetworkConfig,
    ResNetConfig,
    SpritesConfig,
    TableConfig,
)
from muzero.config.replay import ReanalyzeConfig, ReplayConfig, TargetsConfig
from muzero.config.runtime import RayRuntimeConfig, RuntimeConfig


@dataclass(kw_only=True, slots=True)
class SearchConfig:
    """Tree search: PUCT (MuZero) or Gumbel MuZero."""

    kind: str = one_of("puct", "gumbel", default="gumbel")
    """`puct` or `gumbel`."""
    num_simulations: int = limited(32, AT_LEAST_1)
    """Simulations per move, unless self-play, reanalyze or evaluation overrides it."""
    dynamics: str = one_of("learned", "rules", default="learned")
    """Transitions inside the tree: `learned` (the network's dynamics, as in MuZero) or `rules` (the
    [environment itself](own_problem.md#search-with-the-rules), as in AlphaZero; for OpenSpiel games
    and for Gymnasium environments that can be copied).
    """
    switches_dynamics: bool = False
    """In a two-player game: search the rules [until the learned model is
    accurate](games.md#the-rules-or-the-learned-model), and again if it gets worse. `dynamics` then
    says what is searched now. A new run sets it unless the command sets `dynamics`.
    """
    num_chance_samples: int = limited(8, Range(1, 1024))
    """With `dynamics=rules` and chance events: number of next states that estimate the value of an
    action, unless `env.afterstates` is set. Self-play that values every move may use fewer.
    """
    max_depth: int | None = limited(None, AT_LEAST_1)
    """Maximum depth of the tree, in edges; null means no limit."""
    max_learned_depth: int | None = limited(None, AT_LEAST_1)
    """With `switches_dynamics`: `max_depth` is this while the learned model is searched, and null
    with the rules. null leaves `max_depth` as it is.
    """
    chance_value: str = one_of("mean", "expected", default="expected")
    """Value of a chance node: `expected` weights each outcome by its probability; `mean` averages
    over the visits, as in the paper, which is noisier with few simulations.
    """
    normalization: str = one_of("tree", "siblings", "bounds", "none", default="tree")
    """How Q-values are normalized to [0, 1]: `tree` (minimum and maximum of the tree), `siblings`
    (of one node's children), `bounds` (`value_min` and `value_max`) or `none`.
    """
    value_min: float = limited(-1.0, FINITE)
    """Lowest value, for `normalization=bounds`."""
    value_max: float = limited(1.0, FINITE)
    """Highest value, for `normalization=bounds`."""
    min_value_range: float | None = limited(0.01, AT_LEAST_0)
    """Smallest range that normalization stretches to [0, 1], so that noise between equal values is
    not amplified. With null, a new run chooses it from the reward scale.
    """
    pb_c_init: float = limited(1.25, AT_LEAST_0)
    """PUCT: the exploration constant c1."""
    pb_c_base: float = limited(19652.0, POSITIVE)
    """PUCT: the constant c2, which sets how exploration grows with the visit count."""
    first_play_urgency: str = one_of("minimum", "parent", "mean", default="minimum")
    """PUCT: Q-value of an unvisited action. `minimum` (0 after normalization, as in the paper),
    `parent` (the node's value) or `mean` (of the visited actions).
    """
    root_dirichlet_alpha: float = limited(0.3, POSITIVE)
    """PUCT: concentration of the Dirichlet noise at the root in self-play."""
    root_exploration_fraction: float = limited(0.25, FRACTION)
    """PUCT: weight of the Dirichlet noise in the root prior."""
    forced_playouts: float = limited(0.0, AT_LEAST_0)
    """PUCT in self-play: a visited root action is selected first while it has fewer than
    sqrt(forced_playouts * prior * simulations so far) visits, and the forced visits are pruned from
    the policy target (KataGo uses 2). 0 disables it.
    """
    max_num_considered_actions: int | None = limited(16, AT_LEAST_1)
    """Gumbel: number of actions that sequential halving starts with. null uses half of each
    search's simulations (2 to 16), so that the search looks more than one step ahead.
    """
    gumbel_scale: float = limited(1.0, AT_LEAST_0)
    """Gumbel: scale of the root noise in self-play."""
    value_scale: float = limited(0.1, AT_LEAST_0)
    """Gumbel: c_scale of sigma(q) = (maxvisit_init + max visits) * value_scale * q."""
    maxvisit_init: float = limited(50.0, AT_LEAST_0)
    """Gumbel: c_visit of sigma."""
    use_mixed_value: bool = True
    """Gumbel: complete the Q-values of unvisited actions with the mixed value instead of the node's
    value.
    """
    root_value: str = one_of("mean", "policy", "best", default="mean")
    """Root value used in value targets: `mean` (of the network's value and all backups; too low
    under Gumbel, which visits poor actions on purpose), `policy` (expected Q-value under the search
    policy) or `best` (Q-value of the chosen action).
    """
    num_sampled_actions: int | None = limited(None, Range(2))
    """Number of candidate actions sampled at each node (Sampled MuZero). null considers all
    actions, or samples 20 if they cannot be enumerated.
    """
    wide_sample_share: float = limited(0.25, FRACTION)
    """Fraction of the candidate actions that are sampled from a wider distribution than the
    network's policy, for exploration.
    """
    evaluates_mode: bool = False
    """For continuous actions in evaluation and play: make the policy's most likely action one of
    the candidates, so that the search deviates from it only for a higher value.
    """
    revisit_cost: float | None = limited(None, AT_LEAST_0)
    """For one player with discrete actions: the [cost of returning to a state](one_player.md#loops)
    of the same episode, for each earlier visit. Null chooses 0.1 or 0 from the task.
    """
    idle_reward: float | None = limited(None, FINITE)
    """The reward per move, after `env.reward_scale`, that every loop is assumed to earn. With it,
    `revisit_cost` never selects a clearly worse action, and is turned off if self-play shows that
    waiting can pay. A new run sets it if it chooses that cost from random play.
    """
    num_threads: int = limited(1, AT_LEAST_1)
    """Number of threads that the batch of trees is split across. Results do not depend on it."""
    pipelined: bool = False
    """Search the self-play batch in two halves, each with its own thread and copy of the network.
    Useful with two idle CPU cores or a GPU.
    """
    bfloat16: bool | None = False
    """Use bfloat16 matrix multiplications in the search. null enables them where they are faster
    (AMD CPUs with AVX512_BF16, Ampere or newer GPUs). scripts/check_bfloat16.py measures the error.
    Counts, tables and boards with numbers always use float32.
    """
    backend: str = one_of("auto", "strict", "torch", default="auto")
    """`auto` uses CUDA graphs on a GPU, and compiled kernels on a CPU if they reproduce the
    network's modules. `strict` fails if one does not. `torch` only calls the PyTorch modules.
    """
    device: str = one_of("auto", "cpu", "learner", default="auto")
    """Where searches run the network: on the `cpu`, or on the `learner`'s kind of device. `auto`
    keeps small MLPs on the CPU, where they run compiled.
    """
    cuda_graph: bool = True
    """On CUDA, capture the network's step inside the tree as a CUDA graph and replay it."""


@dataclass(kw_only=True, slots=True)
class SelfPlayConfig:
    """Self-play, which generates the training data."""

    num_games: int = limited(64, AT_LEAST_1)
    """Number of environments that are stepped in parallel."""
    num_simulations: int | None = limited(None, AT_LEAST_1)
    """Simulations per move; null uses `search.num_simulations`."""
    max_depth: int | None = limited(None, AT_LEAST_1)
    """Maximum depth of the tree in self-play; null uses `search.max_depth`. At 1, a Gumbel search
    ends when it has tried every legal action. With two players it then always
    [values every move](methods.md#valuing-every-move), and agents deepen the best of them.
    """
    progressive_simulations: list[int] = limited_list([], AT_LEAST_1)
    """Increasing numbers of simulations per move for the early stages of training, before
    `num_simulations` applies (MiniZero's progressive simulation). An empty list disables it.
    """
    progressive_steps: list[int] = limited_list([], AT_LEAST_1)
    """Learner steps at which those stages end, one per entry of `progressive_simulations`."""
    full_search_fraction: float = limited(1.0, Range(0, 1, low_open=True))
    """Fraction of moves that get a full search, with noise and a policy target. The others get a
    fast search without noise, which yields only a move and a value (KataGo's playout cap
    randomization).
    """
    fast_simulations: int | None = limited(None, AT_LEAST_1)
    """Simulations of a fast search; required if `full_search_fraction` is below 1."""
    reuse_subtree: bool = False
    """Start each search from the subtree of the move that was played. Its visits count towards the
    simulations, so fewer new ones are run.
    """
    temperatures: list[float] = limited_list([1.0], AT_LEAST_0)
    """Visit-count temperatures, one per stage of training. 0 plays the action that the search
    selects, as Gumbel search always does.
    """
    temperature_steps: list[int] = limited_list([], AT_LEAST_1)
    """Learner steps at which the next temperature begins, one fewer than `temperatures`."""
    temperature_drop_move: int | None = limited(None, AT_LEAST_0)
    """Number of moves in an episode after which the temperature drops to 0; null never drops it."""
    opening_fraction: float = limited(0.0, FRACTION)
    """Fraction of episodes that start with random moves, which are not trained on."""
    max_opening_moves: int = limited(0, AT_LEAST_0)
    """Maximum number of random opening moves; each such episode has at least one."""
    fork_fraction: float = limited(0.0, FRACTION)
    """Fraction of episodes that replay the start of a recent episode without search and then
    deviate from it (KataGo's forks). The replayed moves are not trained on.
    """
    max_fork_moves: int = limited(0, AT_LEAST_0)
    """A forked episode deviates within this many moves from the start."""
    epsilon: float = limited(0.0, Range(0, 1, high_open=True))
    """Probability of a random action in the first environment. The other environments use lower
    values, down to epsilon^8 in the last (Ape-X uses 0.4).
    """
    held_action_rate: float | None = limited(0.0, FRACTION)
    """Initial probability that a step starts a [random action that is
    held](methods.md#action-values) for a random duration. It falls during training, and all
    actions before the first learner step are random. 0 disables both.
    With null, a new run chooses 0.03 if random episodes terminate, and otherwise 0.1.
    """
    graph_simulations: int = limited(0, AT_LEAST_0)
    """On a grid: the edges that a [graph search](methods.md#graph-search) may evaluate at the start
    of an episode, and again in every 256 moves. Self-play follows its plans. 0 disables it.
    """
    familiar_count: int | None = limited(None, Range(1, 255))
    """With `graph_simulations`: once every nearby action has been played this often in its local
    pattern, exploration heads for unvisited states instead. With null, it only seeks rare patterns.
    """
    model_check_fraction: float = limited(0.0, FRACTION)
    """In a two-player game: the network evaluations per simulation that [measure the learned
    model](metrics.md#model) on new positions. After a million simulations, their number grows only
    with the square root of the search's. While a run has switched to its model, it makes a quarter
    as many. 0 disables the measurement; a new run chooses 0.15.
    """
    finds_wins: bool = False
    """While a two-player game without chance is searched with the rules: try every legal move for
    [an immediate win](methods.md#immediate-wins), and search only those if there are any. A new
    run chooses it for an OpenSpiel game with over 16 legal moves on average.
    """
    allow_misreading: bool = False
    """Continue with a warning if a grid or a board reads a cell's value as another one, because
    neither its space nor random play showed that value. Otherwise the run stops.
    """
    segment_length: int = limited(200, AT_LEAST_1)
    """Number of positions after which a running episode is sent to the replay buffer as a segment.
    """
    weights_interval: int = limited(1, AT_LEAST_1)
    """Self-play loads new weights when they are at least this many learner steps newer."""


@dataclass(kw_only=True, slots=True)
class GatekeepingConfig:
    """Matches that new weights must win before self-play and reanalyze use them (AlphaGo Zero)."""

    interval: int = limited(0, AT_LEAST_0)
    """Learner steps between matches of the newest weights against those in use. 0 disables
    gatekeeping, so the newest weights always play.
    """
    games: int = limited(100, Range(2))
    """Games per match. Each opening is played once from each side."""
    threshold: float = limited(0.55, FRACTION)
    """Fraction of the points that the new weights need to be accepted; a draw counts as half."""
    num_simulations: int | None = limited(None, AT_LEAST_0)
    """Simulations per move in a match; null uses `search.num_simulations`, and 0 plays without
    search.
    """
    max_opening_moves: int = limited(4, AT_LEAST_0)
    """Maximum number of random moves that start each pair of games, so that games differ."""


@dataclass(kw_only=True, slots=True)
class EvaluationConfig:
    """Evaluation during training and by `muzero-evaluate`."""

    interval: int = limited(1_000, AT_LEAST_0)
    """Learner steps between evaluations; 0 evaluates only at the end of the run."""
    time_fraction: float | None = limited(None, Range(0, 1, low_open=True))
    """Postpone evaluations so that one is in progress for at most this fraction of the time, and so
    that a run with a time limit has at most 50. null postpones none.
    """
    elo: bool = False
    """In a two-player game: also [rate](evaluation.md#elo) the weights against
    earlier ones, and choose the best checkpoint by that rating.
    """
    strength_fraction: float = limited(0.1, Range(0, 1))
    """At the end of a two-player run, spend at most this fraction of its time on measuring its
    [absolute strength](evaluation.md#absolute-strength). 0 disables that.
    """
    games: int = limited(100, AT_LEAST_0)
    """Games per opponent, or episodes of a single-agent environment. 0 disables evaluation,
    including the final one.
    """
    num_simulations: int | None = limited(None, AT_LEAST_0)
    """Simulations per move; null uses `search.num_simulations`, and 0 plays without search."""
    training_simulations: int | None = limited(None, AT_LEAST_1)
    """Replaces `num_simulations` in the evaluations during training, and limits those of their
    rating matches. null changes neither.
    """
    compared_simulations: int = limited(0, AT_LEAST_0)
    """With one player: a finished run plays `games` new episodes with this many simulations and
    [without a search](evaluation.md#search-or-policy), and sets `num_simulations` to whichever
    scores more. 0 disables that.
    """
    graph_simulations: int = limited(0, AT_LEAST_0)
    """On a grid: the edges that an agent's [graph search](one_player.md#puzzles) may evaluate in an
    episode, in addition to `num_simulations` for each move. Evaluations during training use at most
    4,096. 0 uses the tree search.
    """
    play_leaves: int | None = limited(None, Range(0, 256))
    """In a two-player game without chance: the leaves per network call of the
    [search for play](search.md#search-for-play), which is used if a move has a time. 0 uses the
    search of training, as a number of simulations always does. Null is 16 where that is supported,
    unless the agent is loaded with a number of simulations or other search settings. With null, a
    run that values every move continues that search for the whole time instead.
    """
    opponents: list[str] = field(default_factory=lambda: ["random"])
    """Opponents of two-player games: `random`, `rollout:<simulations>`, `alphabeta:<depth>`,
    `perfect` (small games; connect four with the extra `solver`), a GTP engine for Go, Othello or
    Hex (`gtp:<command>`), a chess engine (`uci:<command>`), GNU Backgammon (`gnubg` or
    `gnubg:<plies>`), a function (`python:<module>:<function>`), or a run directory.
    """
    engine_timeout_seconds: float = limited(60.0, POSITIVE)
    """Seconds to wait for each response of an external engine before the evaluation fails."""
    max_opening_moves: int = limited(4, AT_LEAST_0)
    """Maximum number of random moves that start each pair of games, so that games differ."""
    min_distinct_games: int | None = limited(None, AT_LEAST_1)
    """Minimum number of distinct games per opponent. With fewer, `muzero-evaluate` fails and
    training warns; null sets no minimum. Duplicate games are never counted.
    """
    noise: float | None = limited(0.0, AT_LEAST_0)
    """Scale of the search's exploration noise, where 1 is that of self-play and 0 plays greedily. A
    little noise keeps a single agent from looping among actions of nearly equal value. null uses
    0.5 for one player and 0 for two.
    """
    stop_early: bool = False
    """Stop a search as soon as the remaining simulations cannot change its move. This gives the
    same play with fewer simulations, unless the others would have proved a win or a loss.
    """
    exhaustive: bool = False
    """For small games, also compute `optimal_move_rate` and `losing_lines` over all positions."""
    allow_unfit: bool = False
    """Ignore `opponents` and `exhaustive`, with a warning, if the task does not support them."""
    max_episode_steps: int | None = limited(None, AT_LEAST_1)
    """Truncate evaluation episodes after this many steps; null uses the environment's limit."""
    env_kwargs: dict[str, Any] = field(default_factory=dict)
    """Arguments that replace those of `env.kwargs` in evaluation, such as
    [a set of test levels](evaluation.md#other-levels).
    """

    def environment(self, trained: EnvConfig) -> EnvConfig:
        """Returns the settings of the training environment with `env_kwargs`."""
        if not (self.env_kwargs and isinstance(trained, GymConfig)):
            return trained
        return replace(trained, kwargs=trained.kwargs | self.env_kwargs)

    def noise_for(self, num_players: int) -> float:
        """Returns the effective `noise` for a game with this many players."""
        if self.noise is None:
            return 0.5 if num_players == 1 else 0.0
        return self.noise


@dataclass(kw_only=True, slots=True)
class LoggerConfig:
    """Metric outputs in addition to `metrics.jsonl`, which is always written."""

    tensorboard: bool | None = None
    """Write TensorBoard events; null writes them if TensorBoard is installed."""
    wandb: bool = False
    """Log to Weights & Biases (extra `wandb`)."""
    wandb_project: str = "muzero"
    """Name of the Weights & Biases project."""
    wandb_mode: str = one_of("offline", "online", default="offline")
    """`offline` or `online`."""
    progress: str = one_of("auto", "live", "plain", "none", default="auto")
    """Progress output: `live` (a display that updates in place), `plain` (lines), `none`, or `auto`
    (`live` on a terminal).
    """
    progress_interval_seconds: float = limited(5.0, POSITIVE)
    """Seconds between progress lines in `plain` mode."""


@dataclass(kw_only=True, slots=True)
class Config:
    """The complete config of a run."""

    seed: int = limited(0, AT_LEAST_0)
    """Random seed, from which all random number generators of the run are derived."""
    label: str | None = None
    """Text that names the run's arm of an [experiment](experiments.md). `muzero-inspect runs=...`
    treats the runs of one label as its seeds.
    """
    env: EnvConfig = field(default_factory=EnvConfig)
    network: NetworkConfig = field(default_factory=NetworkConfig)
    search: SearchConfig = field(default_factory=SearchConfig)
    graph: GraphConfig = field(default_factory=GraphConfig)
    selfplay: SelfPlayConfig = field(default_factory=SelfPlayConfig)
    replay: ReplayConfig = field(default_factory=ReplayConfig)
    targets: TargetsConfig = field(default_factory=TargetsConfig)
    learner: LearnerConfig = field(default_factory=LearnerConfig)
    reanalyze: ReanalyzeConfig = field(default_factory=ReanalyzeConfig)
    data: DataConfig = field(default_factory=DataConfig)
    runtime: RuntimeConfig = field(default_factory=RuntimeConfig)
    growth: GrowthConfig = field(default_factory=GrowthConfig)
    gatekeeping: GatekeepingConfig = field(default_factory=GatekeepingConfig)
    league: LeagueConfig = field(default_factory=LeagueConfig)
    evaluation: EvaluationConfig = field(default_factory=EvaluationConfig)
    logger: LoggerConfig = field(default_factory=LoggerConfig)
    explicit: list[str] = field(default_factory=list, compare=False)
    """Written by the run: the settings and groups that its commands have set, as opposed to
    presets and automatic choices.
    """
    run_dir: str = "${hydra:runtime.output_dir}"
    """Run directory; by default `runs/<env.name>/<time>`."""
    resume: str | None = None
    """Run directory to resume, with its saved config and this command's other overrides (except
    those of `env` and `network`).
    """
    init_from: str | None = None
    """Run or agent whose newest acting weights initialize a new run (warm start). Tensors that do
    not fit are reported and keep their random initialization.
    """

    @property
    def segment_tail(self) -> int:
        """Positions after a segment's last sampled one, for its unroll and that unroll's return."""
        return self.learner.num_unroll_steps + self.targets.td_steps

    @property
    def paces_reanalyze(self) -> bool:
        """Whether `reanalyze.max_share` also divides a fleet's work, instead of its controller."""
        is_never_fresh = self.reanalyze.takes_leases and self.reanalyze.max_target_age == 0
        return self.reanalyze.imagines or (is_never_fresh and self.network.reads_layout)


ENVS: dict[str, type[EnvConfig]] = {
    "open_spiel": OpenSpielConfig,
    "gym": GymConfig,
    "atari": AtariConfig,
}
NETWORKS: dict[str, type[NetworkConfig]] = {
    "mlp": MLPConfig,
    "resnet": ResNetConfig,
    "table": TableConfig,
    "sprites": SpritesConfig,
    "custom": CustomNetworkConfig,
}
RUNTIMES: dict[str, type[RuntimeConfig]] = {"local": RuntimeConfig, "ray": RayRuntimeConfig}
VARIANTS: dict[str, Mapping[str, type[Any]]] = {
    "env": ENVS,
    "network": NETWORKS,
    "runtime": RUNTIMES,
}
"""Sections whose class depends on their `kind`."""

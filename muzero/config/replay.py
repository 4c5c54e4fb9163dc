"""Settings of the replay buffer, the value targets and reanalyze."""

from dataclasses import dataclass, replace

from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, FRACTION, POSITIVE, Range, limited, one_of

PROBE_FRACTION = 0.1
"""Fraction of `replay.max_env_steps` that the random play of a new run may use."""


@dataclass(kw_only=True, slots=True)
class ReplayConfig:
    """The replay buffer and its rate limiter."""

    capacity: int = limited(100_000, AT_LEAST_1)
    """Maximum number of positions in the buffer."""
    min_window: int | None = limited(None, AT_LEAST_1)
    """Keep only this many of the newest positions at first, and [more as the run goes
    on](scaling.md#the-replay-window), up to `capacity`. null always keeps as many as fit."""
    max_policy_actions: int | None = limited(None, AT_LEAST_1)
    """Store only this many of the most likely actions of each policy target, which saves memory if
    few of many actions are legal. null stores all."""
    min_size: int = limited(2_000, AT_LEAST_1)
    """Positions inserted before learning starts."""
    samples_per_insert: float = limited(4.0, POSITIVE)
    """Replay ratio: positions sampled per position inserted. It is the only throttle between
    self-play and the learner."""
    max_env_steps: int | None = limited(None, AT_LEAST_1)
    """Environment step budget. Self-play then stops for good, and learning continues on the
    buffer's contents (Atari 100k: 100,000). null is no limit."""
    error_buffer: float | None = limited(None, POSITIVE)
    """Number of samples by which the replay ratio may deviate in either direction; null derives it
    from the batch size and the number of games."""
    prioritized: bool = False
    """Prioritized experience replay (PER) by value error, instead of uniform sampling."""
    priority_exponent: float = limited(1.0, AT_LEAST_0)
    """PER's alpha."""
    importance_exponent: float = limited(1.0, AT_LEAST_0)
    """PER's beta."""
    final_importance_exponent: float | None = limited(None, AT_LEAST_0)
    """PER's beta at the end of the run, annealed linearly from `importance_exponent`
    (EfficientZero: 0.4 to 1); null keeps beta constant."""
    use_symmetries: bool = True
    """Augment samples with a random board symmetry, if the environment declares any."""
    max_times_sampled: int | None = limited(None, AT_LEAST_1)
    """A position is no longer sampled after this many uses (one batch may exceed the limit); null
    is no limit."""
    max_behaviour_age: int | None = limited(None, AT_LEAST_1)
    """Positions played with weights more than this many learner steps old are no longer sampled;
    null is no limit."""
    initial_priority: str = one_of("error", "max", default="error")
    """Priority of new positions: `error` (their value error) or `max` (the highest so far)."""
    save_with_checkpoint: bool = True
    """Save the replay buffer in checkpoints. Without it, a resumed run refills the buffer before it
    learns."""


@dataclass(kw_only=True, slots=True)
class TargetsConfig:
    """Value targets."""

    discount: float | None = limited(0.997, Range(0, 1, low_open=True))
    """Discount per step (gamma); null lets a new run choose one whose effective horizon is half of
    the longest episode."""
    td_steps: int = limited(10, AT_LEAST_1)
    """Reward steps before the bootstrap in the n-step return. At or above the game length, the
    target is the game's outcome."""
    td_lambda: float = limited(1.0, FRACTION)
    """TD(lambda) mixing of shorter returns; 1 is the plain n-step return."""
    td_lambda_warmup: int = limited(0, AT_LEAST_0)
    """Number of self-play positions over which lambda falls linearly from 1 to `td_lambda`, so that
    early returns bootstrap less from the values of an untrained network. 0 disables it."""
    bootstrap: str = one_of("search", "target_network", default="search")
    """Value that ends the n-step return: `search` (stored root value) or `target_network` (computed
    by the learner). With `target_network`, reanalyze refreshes value targets only through
    `search_value_age`."""
    correction: str = one_of("none", "vtrace", "retrace", default="none")
    """Off-policy correction of returns. `none` applies no correction. `vtrace` weights each move by
    its probability under the newest stored policy (IMPALA). `retrace` does too, and uses the
    search's Q-value of the move instead of the position's value as the baseline. Both differ from
    `none` only with reanalyze or with random moves (`selfplay.epsilon`)."""

    td_step_age: int | None = limited(None, AT_LEAST_1)
    """Adaptive horizon: a position's return gets one step shorter, down to 1, for every this many
    newer positions (EfficientZero V1: 30,000); null keeps `td_steps`."""
    search_value_age: int | None = limited(None, AT_LEAST_0)
    """Mixed value target (EfficientZero V2: 5,000). Positions older than the newest N use their
    search root value instead of the n-step return. Use with reanalyze, which keeps that value
    current. null disables it."""
    search_value_start: int = limited(0, AT_LEAST_0)
    """Positions inserted before `search_value_age` takes effect (EfficientZero V2: 30,000)."""
    imitation_weight: float = limited(0.0, FRACTION)
    """Weight of the action that was played in each policy target; the search's policy has the rest.
    It keeps reanalyze close to [recorded data](recorded_data.md#offline-learning)."""

    def shared_by(self, num_parts: int) -> "TargetsConfig":
        """Returns the settings for one of `num_parts` shards, each of which fills more slowly."""

        def part(number: int | None, least: int) -> int | None:
            return None if number is None else max(least, number // num_parts)

        return replace(
            self,
            td_lambda_warmup=self.td_lambda_warmup // num_parts,
            td_step_age=part(self.td_step_age, 1),
            search_value_age=part(self.search_value_age, 0),
            search_value_start=self.search_value_start // num_parts,
        )

    @property
    def gamma(self) -> float:
        """The discount. A new run chooses it before building anything else, if it is unset."""
        if self.discount is None:
            raise ValueError(
                "targets.discount=null is resolved by the run's builder; give a number here"
            )
        return self.discount


@dataclass(kw_only=True, slots=True)
class ReanalyzeConfig:
    """Reanalyze: refreshing stored targets with newer weights."""

    fresh_fraction: float = limited(0.0, FRACTION)
    """Target fraction of sampled targets that are no older than `max_target_age`; 0 turns reanalyze
    off."""
    positions: str = one_of("stalest", "sampled", "imagined", default="stalest")
    """Which positions to search again. `stalest`: those with the oldest targets, alongside
    self-play and within `max_share`. `sampled`: those of each batch before the learner gets it, so
    that their targets are no older than the target network (EfficientZero). `imagined`, for
    one player: random ones, and those that [follow them](methods.md#reanalyze) in the model or in
    their episodes, within `max_share`.
    """
    min_trust: float | None = limited(None, FRACTION)
    """With `positions=imagined` and a learned model: up to this trust, all work goes to
    [refreshing the returns](methods.md#reanalyze) of stored episodes. Imagination takes over
    gradually, and completely halfway from there to 1. Null always imagines."""
    recent_fraction: float = limited(0.0, Range(0, 1, high_open=True))
    """Fraction of the refreshed returns that come from the newest 15 % of the buffer. The others
    come from all of it."""
    horizon: int = limited(8, AT_LEAST_1)
    """With `positions=imagined`: the most moves of an imagined episode."""
    imagined_per_sample: int = limited(4, AT_LEAST_1)
    """With `positions=imagined`: searched positions in a learner batch for each real one."""
    max_depth: int | None = limited(None, AT_LEAST_1)
    """With `positions=imagined`: the depth of each search. Null is 1 if there are no more
    simulations than actions, and `search.max_depth` otherwise."""
    temperature: float = limited(0.02, POSITIVE)
    """With `positions=imagined`: the temperature of the policy targets, which are a softmax of the
    Q-values, as a fraction of the typical value."""
    imagined_lambda: float = limited(0.8, FRACTION)
    """Lambda of the tree-backup returns along imagined episodes."""
    imagined_epsilon: float = limited(0.2, FRACTION)
    """Fraction of the imagined moves that are random."""
    imagined_revisit_cost: float = limited(2.0, AT_LEAST_0)
    """Logits that an imagined move loses for each earlier visit of the state that it reaches."""
    graph_simulations: int = limited(0, AT_LEAST_0)
    """With `positions=imagined` on a grid: the edges of each [graph
    search](methods.md#graph-search), which replaces imagined episodes while the model is trusted. 0
    disables it."""
    max_target_age: int = limited(1_000, AT_LEAST_0)
    """Learner steps after which a target counts as stale."""
    batch_size: int = limited(256, AT_LEAST_1)
    """Positions searched at once."""
    num_simulations: int | None = limited(None, AT_LEAST_1)
    """Simulations per position; null uses `search.num_simulations`."""
    prior_weight: float = limited(1.0, Range(0, 1, low_open=True))
    """Exponent applied to the policy prior at the root of a reanalyze search. At 1, every search
    sharpens the policy further until its entropy collapses; below 1, the policy converges to a
    softmax of the Q-values. `reanalyze=on` and `reanalyze=sampled` set 0.5."""
    root_noise: bool = False
    """Add self-play's root noise to the searches of stored positions, as EfficientZero does. Under
    PUCT, that is the published way to keep the policy's entropy from collapsing. It is not
    supported with `positions=imagined`."""
    max_share: float = limited(0.8, Range(0, 1, high_open=True))
    """Maximum fraction of the search work that goes to reanalyze; self-play gets the rest."""
    prefetch: int = limited(0, AT_LEAST_0)
    """With `positions=sampled`, the number of batches that each search process may prepare ahead of
    the learner. A local run uses a separate process if this is above 0 and `runtime.overlap` is on;
    otherwise the learner's process searches. A fleet uses at least 1. The `sampled` preset sets 2.
    """
    max_lag: int = limited(100, AT_LEAST_0)
    """Staleness bound for those batches: the learner uses a batch for at most this many steps after
    the target network that searched it was replaced. A fleet discards older ones, and a local run
    limits `prefetch` to this number."""

    @property
    def searches_samples(self) -> bool:
        """Whether sampled batches are searched, using the learner's target network."""
        return self.fresh_fraction > 0.0 and self.positions == "sampled"

    @property
    def takes_leases(self) -> bool:
        """Whether positions are searched alongside self-play, using the acting weights."""
        return self.fresh_fraction > 0.0 and self.positions != "sampled"

    @property
    def imagines(self) -> bool:
        """Whether the searches play on from stored positions, inside the model."""
        return self.fresh_fraction > 0.0 and self.positions == "imagined"

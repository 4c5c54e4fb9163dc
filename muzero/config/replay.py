"""Settings of what the learner learns from: replay, the targets made of it, and their refreshing."""

from dataclasses import dataclass, replace

from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, FRACTION, POSITIVE, Range, limited, one_of


@dataclass(kw_only=True, slots=True)
class ReplayConfig:
    """The replay buffer and its rate limiter."""

    capacity: int = limited(100_000, AT_LEAST_1)
    """Positions held."""
    min_size: int = limited(2_000, AT_LEAST_1)
    """Positions inserted before learning starts."""
    samples_per_insert: float = limited(4.0, POSITIVE)
    """Positions sampled per position inserted: the only throttle between self-play and learner."""
    max_env_steps: int | None = limited(None, AT_LEAST_1)
    """Steps of the environment after which self-play ends for good, while learning goes on with what replay holds (Atari 100k: 100,000); null plays to the end."""
    error_buffer: float | None = limited(None, POSITIVE)
    """How many samples the ratio may be off, either way; null takes a width that fits batch and games."""
    prioritized: bool = False
    """Prioritised by value error (PER) instead of uniform sampling."""
    priority_exponent: float = limited(1.0, AT_LEAST_0)
    """PER's alpha."""
    importance_exponent: float = limited(1.0, AT_LEAST_0)
    """PER's beta."""
    final_importance_exponent: float | None = limited(None, AT_LEAST_0)
    """PER's beta at the end of the run, approached linearly from `importance_exponent` on (EfficientZero: 0.4 to 1); null keeps that."""
    use_symmetries: bool = True
    """Whether samples are turned by a random symmetry of the board, where the environment declares any."""
    max_times_sampled: int | None = limited(None, AT_LEAST_1)
    """A position sampled so often is not sampled again (within one batch it may come more often); null is no limit."""
    max_behaviour_age: int | None = limited(None, AT_LEAST_1)
    """Positions played with weights more than so many learner steps old are no longer sampled; null is no limit."""
    initial_priority: str = one_of("error", "max", default="error")
    """Priority of new positions: `error` (own value error) or `max` (highest so far)."""
    save_with_checkpoint: bool = True
    """Whether checkpoints hold the replay; without it a resumed run fills it again before it learns."""


@dataclass(kw_only=True, slots=True)
class TargetsConfig:
    """How value targets are made."""

    discount: float | None = limited(0.997, Range(0, 1, low_open=True))
    """Discount per step, gamma; null lets a new run choose one that sees half as far as the longest episode."""
    td_steps: int = limited(10, AT_LEAST_1)
    """Steps of rewards before the bootstrap; at least the game's length means the outcome."""
    td_lambda: float = limited(1.0, FRACTION)
    """Mix of the shorter returns: 1 is the plain n-step return."""
    bootstrap: str = one_of("search", "target_network", default="search")
    """Value that ends the n-step return: `search` (stored root value) or `target_network` (computed by the learner). With `target_network`, reanalyze refreshes value targets only through `search_value_age`."""
    correction: str = one_of("none", "vtrace", "retrace", default="none")
    """Returns of moves that today's policy would seldom make: `none` takes them as they are, `vtrace` weighs them by how likely the newest stored policy makes them (IMPALA), `retrace` likewise and compares each with the search's value of the move itself instead of the position's; both differ from `none` only where reanalyze renews policies, or random moves are made (`selfplay.epsilon`, `exploration`)."""

    td_step_age: int | None = limited(None, AT_LEAST_1)
    """Each time so many positions have come since, the return of an older one gets a step shorter, down to 1 (EfficientZero V1: 30,000); null keeps `td_steps`."""
    search_value_age: int | None = limited(None, AT_LEAST_0)
    """Positions behind the newest so many get the value of their own search as target instead of a return (EfficientZero V2: 5,000); honest where reanalyze renews it. null takes returns alone."""
    search_value_start: int = limited(0, AT_LEAST_0)
    """With `search_value_age`: positions inserted before that begins (EfficientZero V2: 30,000)."""

    def shared_by(self, num_parts: int) -> "TargetsConfig":
        """Settings of each of so many replays that share the positions: one ages so many times more slowly."""

        def part(number: int | None, least: int) -> int | None:
            return None if number is None else max(least, number // num_parts)

        return replace(
            self,
            td_step_age=part(self.td_step_age, 1),
            search_value_age=part(self.search_value_age, 0),
            search_value_start=self.search_value_start // num_parts,
        )

    @property
    def gamma(self) -> float:
        """The discount of a run that has one: a new run's is chosen before anything else is made."""
        if self.discount is None:
            raise ValueError(
                "targets.discount=null is settled by the run's builder; give a number here"
            )
        return self.discount


@dataclass(kw_only=True, slots=True)
class ReanalyzeConfig:
    """Refreshing of stored targets with newer weights."""

    fresh_fraction: float = limited(0.0, FRACTION)
    """Wished share of sampled targets no older than `max_target_age`; 0 turns reanalyze off."""
    positions: str = one_of("stalest", "sampled", default="stalest")
    """What is searched again: the `stalest` positions, beside self-play and as far as `max_share` allows, or those just `sampled`, before the learner gets them, so that their targets are no older than the target network (EfficientZero)."""
    max_target_age: int = limited(1_000, AT_LEAST_0)
    """Learner steps after which a target counts as stale."""
    batch_size: int = limited(256, AT_LEAST_1)
    """Positions searched at once."""
    num_simulations: int | None = limited(None, AT_LEAST_1)
    """Simulations per position; null takes `search.num_simulations`."""
    prior_weight: float = limited(1.0, Range(0, 1, low_open=True))
    """Exponent applied to the policy prior at the root of a reanalyze search. At 1, every search sharpens the policy further until its entropy collapses; below 1, the policy converges to a softmax of the Q-values. `reanalyze=on` and `reanalyze=sampled` set 0.5."""
    max_share: float = limited(0.8, Range(0, 1, high_open=True))
    """Most of the search work that reanalyze may take, self-play having the rest."""

    @property
    def searches_samples(self) -> bool:
        """Whether the learner's samples are searched, with the weights of its target network."""
        return self.fresh_fraction > 0.0 and self.positions == "sampled"

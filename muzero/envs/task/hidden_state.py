"""Tests whether earlier observations and actions predict a step better than the latest ones do.

Shapes: `T` steps, `B` environments, `n` samples, `V` numbers of a frame, `E` of an encoded action.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

Numbers = npt.NDArray[np.float64]

MOST_FEATURES = 64
"""Of a frame and an action together."""
LONGEST_LAG = 7
MIN_SAMPLES, MOST_SAMPLES = 100, 1_500
NUM_RANDOM_FEATURES, MOST_PRODUCTS = 64, 128
SAMPLES_PER_FEATURE = 2
"""With fewer, a regression interpolates, and its leave-one-out error is unreliable."""
PENALTIES = (1e-6, 1e-4, 1e-2, 1e-1, 1.0)
"""Of the ridge regression, per sample. Each target gets the best."""
UNEXPLAINED, REMAINING = 0.25, 0.07
"""History matters if it reduces an error of at least that fraction of the variance to at most this
fraction of itself. Smaller gains also occur without hidden state, wherever a regression is too
simple for the dynamics.
"""
UNEXPLAINED_BY_DELAY = 0.01
"""Replaces `UNEXPLAINED` if an earlier action helps without its frame. Unlike a frame, an action
does not let a regression extrapolate smooth dynamics.
"""
MIN_EVENTS = 30
"""Samples that must differ from a target's median. Rarer events are memorized, not predicted."""


class Trace(NamedTuple):
    """Consecutive steps of random play."""

    frames: Numbers
    """`[T, B, V]` before each step."""
    actions: Numbers
    """`[T, B, E]`, one-hot if they are discrete."""
    rewards: Numbers
    """`[T, B]`."""
    ends: npt.NDArray[np.bool_]
    """`[T, B]` whether the step ended an episode."""


class Evidence(NamedTuple):
    """What an earlier step reveals."""

    lag: int
    """How many steps earlier it is."""
    target: int
    """The number of the frame whose change it predicts, or `V` for the reward."""
    before: float
    after: float
    """The fractions of that target's variance that stay unexplained without and with it."""


def find_hidden_state(trace: Trace) -> Evidence | None:
    """Returns the evidence that needs the longest history, or None if no history clearly helps."""
    return max((x for x in _best_lags(trace) if x.after < REMAINING * x.before), default=None)


def _best_lags(trace: Trace) -> list[Evidence]:
    """Returns the most helpful earlier step and earlier action for each poorly predicted target."""
    frames, actions = trace.frames, trace.actions
    age = np.zeros(trace.ends.shape, np.int64)
    for index, ends in enumerate(trace.ends[:-1]):
        age[index + 1] = np.where(ends, 0, age[index] + 1)
    # The frame after an end is the next episode's, and a first step has no history.
    step, row = (x[:MOST_SAMPLES] for x in np.nonzero(~trace.ends[:-1] & (age[:-1] > 0)))
    if len(step) < MIN_SAMPLES:
        return []
    now, action = frames[step, row], actions[step, row]
    targets = np.column_stack([frames[step + 1, row] - now, trace.rewards[step, row]])
    (columns,) = np.nonzero((targets != np.median(targets, 0)).sum(0) >= MIN_EVENTS)
    targets, present = _standardized(targets[:, columns]), _features(now, action)
    before = _errors(present, targets)

    def errors_with(lag: int, with_frames: bool) -> Numbers | None:
        earlier, has_acted = step - np.minimum(lag, age[step, row]), age[step, row] >= lag
        frame = frames[earlier, row]
        past = [actions[earlier, row] * has_acted[:, None]]
        past += [now - frame, _products(frame, action)] if with_frames else []
        features = np.column_stack([present, *map(_standardized, past)])
        has_samples = len(features) >= SAMPLES_PER_FEATURE * features.shape[1]
        return _errors(features, targets) if has_samples else None

    found = []
    for least_error, with_frames in ((UNEXPLAINED, True), (UNEXPLAINED_BY_DELAY, False)):
        if not (before > least_error).any():
            continue
        errors = (errors_with(lag, with_frames) for lag in range(1, LONGEST_LAG + 1))
        if after := [each for each in errors if each is not None]:
            results = zip(np.argmin(after, 0) + 1, columns, before, np.min(after, 0), strict=True)
            evidence = (
                Evidence(int(lag), int(at), float(x), float(y)) for lag, at, x, y in results
            )
            found += [each for each in evidence if each.before > least_error]
    return found


def _features(frame: Numbers, action: Numbers) -> Numbers:
    """Returns linear terms, products and random Fourier features (Rahimi and Recht, 2007)."""
    inputs, rng = _standardized(np.column_stack([frame, action])), np.random.default_rng(0)
    count = min(NUM_RANDOM_FEATURES, len(inputs) // 8)
    weights = rng.normal(size=(inputs.shape[1], count)) / inputs.shape[1] ** 0.5
    waves = np.cos(inputs @ weights + rng.uniform(0.0, 2.0 * np.pi, count))
    return np.column_stack([inputs, _standardized(_products(frame, action)), waves - waves.mean(0)])


def _products(frame: Numbers, action: Numbers) -> Numbers:
    """Returns each number of a frame times each of an action, or none if those are too many."""
    if frame.shape[1] * action.shape[1] > MOST_PRODUCTS:
        return frame[:, :0]
    return (_standardized(frame)[:, :, None] * action[:, None]).reshape(len(frame), -1)


def _errors(features: Numbers, targets: Numbers) -> Numbers:
    """Returns each target's mean squared leave-one-out error in a ridge regression."""
    variances, axes = np.linalg.eigh(features.T @ features)
    rotated = features @ axes
    squares, moments, errors = np.square(rotated), rotated.T @ targets, []
    for penalty in PENALTIES:
        gains = 1.0 / (variances + penalty * len(features))
        residuals = targets - rotated @ (gains[:, None] * moments)
        kept = 1.0 - 1.0 / len(features) - squares @ gains  # the means were fitted too
        errors.append(np.square(residuals / kept[:, None]).mean(0))
    least: Numbers = np.min(errors, 0)
    return least


def _standardized(numbers: Numbers) -> Numbers:
    spread = numbers.std(0)
    return (numbers - numbers.mean(0)) / np.where(spread > 0.0, spread, 1.0)

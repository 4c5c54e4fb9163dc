"""A plain model-free agent with one set of hyperparameters, a baseline of `bench_suite.py`.

Two LayerNorm Q-networks learn from 3-step returns, with standardized observations and PopArt.
Discrete actions use double Q-learning with a dueling head, and continuous ones a SAC policy.
Exploration holds random actions for heavy-tailed durations (ez-greedy).

Shapes: `B` batch size, `E` ensemble size, `A` actions or action dimensions.
"""

import math
from collections.abc import Callable, Mapping
from copy import deepcopy
from itertools import pairwise
from typing import Any, cast

import gymnasium
import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn
from torch.nn import functional as F

WIDTH, BATCH_SIZE, LEARNING_RATE, TAU, TD_STEPS = 128, 128, 1e-3, 0.08, 3
CHUNK = 8
"""Number of batches whose targets are computed at once."""
MAX_UPDATES, MAX_RATIO, TIMED_RATIO = 20_000, 2.0, 0.35
"""With a step budget, the updates in all and per step; with a time budget, those per step."""
CAPACITY = 500_000
"""Most steps of a run with a time budget."""


class Ensemble(nn.Module):
    """`E` LayerNorm MLPs, from `[B, inputs]` to `[E, B, outputs]`."""

    def __init__(self, count: int, inputs: int, outputs: int) -> None:
        super().__init__()
        sizes = list(pairwise([inputs, WIDTH, WIDTH, outputs]))
        self.layers = [
            tuple(nn.Parameter((2 * torch.rand(count, rows, j) - 1) / i**0.5) for rows in (i, 1))
            for i, j in sizes
        ]
        self.weights = nn.ParameterList(each for layer in self.layers for each in layer)

    def forward(self, x: Tensor) -> Tensor:
        """Applies every member to `x`."""
        *hidden, (weight, bias) = self.layers
        x = x.expand(len(weight), *x.shape)
        for w, b in hidden:
            x = F.layer_norm(torch.baddbmm(b, x, w), (WIDTH,)).relu_()
        return torch.baddbmm(bias, x, weight)


class ModelFree:
    """The agent, for a `Discrete` or one-dimensional `Box` action space."""

    def __init__(self, env: gymnasium.Env[Any, Any], seed: int) -> None:
        torch.manual_seed(seed)
        self._env, self._seed, self._rng = env, seed, np.random.default_rng(seed)
        self._is_discrete = isinstance(env.action_space, gymnasium.spaces.Discrete)
        self._space: Any = cast(Any, env.action_space)
        self._size = size = int(self._space.n) if self._is_discrete else self._space.shape[0]
        self._inputs = inputs = gymnasium.spaces.flatdim(env.observation_space)
        shape = (inputs, size + 1) if self._is_discrete else (inputs + size, 1)
        self._critic, self._actor = Ensemble(2, *shape), Ensemble(1, inputs, 2 * size)
        self._target = deepcopy(self._critic).requires_grad_(False)
        self._optimizers = [
            torch.optim.AdamW(each.parameters(), LEARNING_RATE, weight_decay=0.01, fused=True)
            for each in (self._critic, self._actor)
        ]
        self._center, self._scale = torch.zeros(inputs), torch.ones(inputs)
        self._mean, self._std, self._log_alpha = 0.0, 1.0, math.log(0.03)

    def act(self, observation: Any, info: Mapping[str, Any]) -> Any:
        """Returns the greedy action, in the environment's format."""
        return self._to_env(self._choose(*self._read(observation, info), noise=0.0))

    def train(self, steps: int | None, progress: Callable[[int], float]) -> None:
        """Trains until `progress`, a function of the steps taken, reaches 1."""
        env, rng, size = self._env, self._rng, steps or CAPACITY
        assert env.spec is not None and env.spec.max_episode_steps is not None
        limit = env.spec.max_episode_steps
        discount = min(max(1 - 5 / limit, 0.95), 0.99)
        warmup = min(1_000, size // 10)
        ratio = min(MAX_UPDATES / steps, MAX_RATIO) if steps else TIMED_RATIO
        before, after = np.zeros((2, size, self._inputs), np.float32)
        actions: npt.NDArray[Any] = np.zeros(size, np.int64)
        if not self._is_discrete:
            actions = np.zeros((size, self._size), np.float32)
        rewards, alive = np.zeros((2, size), np.float32)
        masks, continues = np.ones((size, self._size), bool), np.zeros(size, bool)
        normalizes = not isinstance(env.observation_space, gymnasium.spaces.Discrete)
        observation, legal = self._read(*env.reset(seed=self._seed))
        held: Any = None
        due, hold, is_first, next_fit = 0.0, 0, True, warmup
        for t in range(size):
            if (done := progress(t)) >= 1.0:
                return
            epsilon = 1.0 if t < warmup else max(0.1 * (1 - 2 * done), 0.01)
            if hold == 0 and rng.random() < epsilon:
                hold, held = int(min(rng.zipf(2.0), limit / 4)), self._random(legal)
            if self._is_discrete and hold and not legal[held]:
                held = self._random(legal)
            continues[t - 1] = not is_first and hold == 0  # returns stop before a random action
            actions[t] = held if hold else self._choose(observation, legal, noise=1.0)
            before[t], hold = observation, max(hold - 1, 0)
            raw, rewards[t], terminated, truncated, info = env.step(self._to_env(actions[t]))
            observation, legal = self._read(raw, info)
            after[t], masks[t], alive[t] = observation, legal, not terminated
            if is_first := terminated or truncated:
                seed = int(rng.integers(10**5, 10**9))
                (observation, legal), hold = self._read(*env.reset(seed=seed)), 0
            if t == next_fit and normalizes:
                self._center = torch.from_numpy(before[:t].mean(0))
                self._scale = torch.from_numpy(before[:t].std(0) + 1e-3)
                next_fit = int(t * 1.05) + 1
            due += ratio * (t >= warmup)
            while due >= CHUNK:
                due -= CHUNK
                first = last = rng.integers(t + 1, size=BATCH_SIZE * CHUNK)
                total: npt.NDArray[Any] = rewards[first]
                factor: npt.NDArray[Any] = discount * alive[first]
                going = np.ones(len(first), bool)
                for _ in range(TD_STEPS - 1):
                    going = going & continues[last]
                    last = last + going
                    total = total + going * factor * rewards[last]
                    factor = np.where(going, factor * discount * alive[last], factor)
                batch = before[first], actions[first], total, factor, after[last], masks[last]
                self._learn(min(1.0, 0.1 + 2 * (1 - done)), *map(torch.from_numpy, batch))

    def _read(self, observation: Any, info: Mapping[str, Any]) -> tuple[Any, Any]:
        flat: Any = gymnasium.spaces.flatten(self._env.observation_space, observation)
        legal = np.asarray(info.get("action_mask", np.ones(self._size)), bool)
        return flat.astype(np.float32), legal

    def _to_env(self, action: Any) -> Any:
        if self._is_discrete:
            return int(action)
        return self._space.low + (action + 1) / 2 * (self._space.high - self._space.low)

    def _random(self, legal: Any) -> Any:
        if self._is_discrete:
            return self._rng.choice(np.flatnonzero(legal))
        return self._rng.uniform(-1, 1, self._size)

    def _standardized(self, observation: Tensor) -> Tensor:
        return ((observation - self._center) / self._scale).clamp(-10, 10)

    @torch.no_grad()
    def _choose(self, observation: Any, legal: Any, noise: float) -> Any:
        x = self._standardized(torch.from_numpy(observation)[None])
        if self._is_discrete:
            return self._greedy(x, torch.from_numpy(legal)).item()
        return self._sample(x, noise)[0][0].numpy()

    def _all_values(self, critic: Ensemble, x: Tensor) -> Tensor:
        y: Tensor = critic(x)
        return y[..., :1] + y[..., 1:] - y[..., 1:].mean(-1, keepdim=True)

    def _value(self, critic: Ensemble, x: Tensor, action: Tensor) -> Tensor:
        if self._is_discrete:
            return self._all_values(critic, x)[:, torch.arange(len(x)), action]
        values: Tensor = critic(torch.cat([x, action], -1))
        return values[..., 0]

    def _greedy(self, x: Tensor, legal: Tensor) -> Tensor:
        return self._all_values(self._critic, x).mean(0).masked_fill(~legal, -1e9).argmax(-1)

    def _sample(self, x: Tensor, noise: float = 1.0) -> tuple[Tensor, Tensor]:
        """Returns actions `[B, A]` and their log densities `[B]`."""
        mean, raw = self._actor(x)[0].chunk(2, -1)
        log_std, eps = 3 * torch.tanh(raw + 0.5) - 2, torch.randn_like(mean) * noise
        action = torch.tanh(mean + log_std.exp() * eps)
        density = -0.5 * eps**2 - 0.919 - log_std - torch.log(1 - action**2 + 1e-6)
        return action, density.sum(-1)

    def _learn(self, rate: float, *batch: Tensor) -> None:
        observation, action, reward, discount, following, legal = batch
        for optimizer in self._optimizers:
            optimizer.param_groups[0]["lr"] = rate * LEARNING_RATE
        with torch.no_grad():
            x, x_next = self._standardized(observation), self._standardized(following)
            best = self._greedy(x_next, legal) if self._is_discrete else self._sample(x_next)[0]
            values = self._value(self._target, x_next, best)
            value = values.mean(0) if self._is_discrete else values.amin(0)
            target = self._normalized(reward + discount * (self._mean + self._std * value))
        chunks = (each.split(BATCH_SIZE) for each in (x, action, target))
        for index, (xs, actions, targets) in enumerate(zip(*chunks, strict=True)):
            self._step(0, (self._value(self._critic, xs, actions) - targets).square().mean())
            if not self._is_discrete and index % 2:
                self._improve(xs)
        with torch.no_grad():
            torch._foreach_lerp_([*self._target.parameters()], [*self._critic.parameters()], TAU)

    def _normalized(self, target: Tensor) -> Tensor:
        """Updates the value statistics without changing any value, and standardizes `target`."""
        mean = 0.95 * self._mean + 0.05 * target.mean().item()
        variance = 0.95 * self._std**2 + 0.05 * (target - mean).square().mean().item()
        std = max(variance**0.5, 1e-3)
        for weight, bias in (self._critic.layers[-1], self._target.layers[-1]):
            weight.mul_(self._std / std)
            bias.mul_(self._std / std)
            bias[..., 0] += (self._mean - mean) / std
        self._mean, self._std = mean, std
        return (target - mean) / std

    def _improve(self, x: Tensor) -> None:
        action, log_density = self._sample(x)
        probe = action.detach().requires_grad_()
        (slope,) = torch.autograd.grad(self._value(self._critic, x, probe).mean(0).sum(), probe)
        gain = (action * slope).sum(-1) / (slope.square().mean().sqrt() + 1e-8)
        self._step(1, (math.exp(self._log_alpha) * log_density - gain).mean())
        excess = log_density.mean().item() / self._size - 1.0
        self._log_alpha += 0.003 * min(max(excess, -1.0), 1.0)

    def _step(self, index: int, loss: Tensor) -> None:
        self._optimizers[index].zero_grad()
        loss.backward()
        self._optimizers[index].step()

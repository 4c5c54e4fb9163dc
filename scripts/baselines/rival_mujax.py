"""Measures the self-play speed of mujax 0.1.3 (extra `rivals`), for bench_selfplay.py.

    python scripts/baselines/rival_mujax.py --environment CartPole-v1 --environments 16

Runs mujax's environment loop, Gumbel MuZero and replay buffer with an untrained network and no
learner. Compilation time is excluded, and CPU time is summed over all threads.
The last output line is a JSON object.
"""

import argparse
import json
import os
import threading
import time
from typing import Any

# Use one core: for networks this small, a second XLA thread costs more CPU time than it saves.
os.environ.setdefault(
    "XLA_FLAGS", "--xla_cpu_multi_thread_eigen=false intra_op_parallelism_threads=1"
)
os.environ.setdefault("JAX_PLATFORMS", "cpu")

MISSING = (
    "--against mujax needs mujax, jax and flax: {error}. Install them with\n"
    '    pip install ".[rivals]"\n'
    "or install them in a separate environment and pass its interpreter as --rival-python."
)


class Clock:
    """A mujax `EnvLoopObserver` that times the loop after a warm-up, and then stops it."""

    def __init__(self, warm_up: int, seconds: float, stop: threading.Event) -> None:
        self._warm_up = warm_up
        self._seconds = seconds
        self._stop = stop
        self._start = self._start_cpu = 0.0
        self._num_calls = 0
        self.num_steps = 0
        self.wall_seconds = self.cpu_seconds = 0.0

    def observe_first(self, env: Any, num_envs: int) -> None:
        """Does nothing; the observer protocol requires it."""

    def observe(self, env: Any, step: Any) -> None:
        """Called after every step of all environments."""
        self._num_calls += 1
        if self._num_calls <= self._warm_up:
            self._start, self._start_cpu = time.perf_counter(), time.process_time()
            return
        self.num_steps += len(step.action)
        self.wall_seconds = time.perf_counter() - self._start
        self.cpu_seconds = time.process_time() - self._start_cpu
        if self.wall_seconds >= self._seconds:
            self._stop.set()

    def get_metrics(self, index: int) -> dict[str, float]:
        """Returns no metrics; the observer protocol requires it."""
        return {}


def main() -> None:
    """Runs the benchmark and prints the results."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--environment", default="CartPole-v1", help="Gymnasium id")
    parser.add_argument("--environments", type=int, default=16, help="parallel environments")
    parser.add_argument("--simulations", type=int, default=50, help="simulations per move")
    parser.add_argument("--size", default="S", help="mujax's size preset; S has 177k parameters")
    parser.add_argument("--seconds", type=float, default=10.0)
    arguments = parser.parse_args()
    try:
        import gymnasium
        import jax
        from flax import nnx
        from mujax import GMZ, EnvironmentLoop, GMZConfig, make_environment_spec
        from mujax.actor import Actor
        from mujax.replay import Buffer
    except ImportError as error:
        raise SystemExit(MISSING.format(error=error)) from error

    config = GMZConfig(num_simulations=arguments.simulations).with_size(arguments.size)
    environment = gymnasium.make_vec(
        arguments.environment,
        num_envs=arguments.environments,
        vectorization_mode="sync",
        vector_kwargs={"autoreset_mode": gymnasium.vector.AutoresetMode.SAME_STEP},
    )
    spec = make_environment_spec(environment)
    model = GMZ.make_model(spec, config, nnx.Rngs(jax.random.PRNGKey(0)))
    graph, parameters = nnx.split(model)
    replay = Buffer(
        spec,
        num_envs=arguments.environments,
        max_size=100_000,
        sample_batch_size=config.batch_size,
        sequence_length=config.sequence_length,
    )
    actor = Actor(
        GMZ.make_policy(graph, spec, config, False),
        jax.random.PRNGKey(1),
        lambda: (parameters, 0),
        num_actions=spec.num_actions,
        replay=replay.adder(0),
        value_fn=GMZ.make_value_fn(graph, config),
        device=jax.devices("cpu")[0],
        update_period=config.variable_update_period,
    )
    stop = threading.Event()
    # The warm-up compiles every kernel: the search, and two writes to the replay buffer.
    clock = Clock(2 * config.sequence_length, arguments.seconds, stop)
    EnvironmentLoop(environment, actor, observers=[clock], stop_event=stop, seed=0).run()

    def count(part: Any) -> int:
        return sum(leaf.size for leaf in jax.tree.leaves(nnx.state(part)))

    num_simulations = clock.num_steps * arguments.simulations
    result = {
        "environments": arguments.environments,
        "simulations_per_move": arguments.simulations,
        "parameters": count(model),
        "parameters_per_simulation": count(model) - count(model.representation),
        "moves_per_second": round(clock.num_steps / clock.wall_seconds, 1),
        "simulations_per_second": round(num_simulations / clock.wall_seconds, 1),
        "simulations_per_cpu_second": round(num_simulations / clock.cpu_seconds, 1),
    }
    print(json.dumps(result))


if __name__ == "__main__":
    main()

"""An agent that plays an environment while people watch: what it sees, does and thinks, a move at a time."""

import base64
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import numpy as np

from mcts.base import ROOT_INDEX
from muzero.envs.stacking import FrameStack
from muzero.envs.stage import Scene, Stage, make_stage
from muzero.metrics.png import encode_png
from muzero.play.analysis import Analysis
from muzero.play.analyst import MAX_SIMULATIONS, Analyst, Seen
from muzero.play.refusal import Refusal, Versioned
from muzero.runtime.evaluating.evaluator import limited_env

MAX_LINE = 8


class Episode(Versioned):
    """An episode of an agent, played as its evaluations are.

    Args:
        step: Learner step of the checkpoint.
        seed: Of the first episode; those after it count on.

    Raises:
        ValueError: If the environment cannot be had, or draws what is no picture.
        Refusal: If there is no such checkpoint, or `num_simulations` are too many.
    """

    def __init__(self, analyst: Analyst, *, step: int, num_simulations: int, seed: int = 0) -> None:
        super().__init__()
        analyst.check_simulations(num_simulations)
        analyst.check_step(step)
        config = limited_env(analyst.builder)
        self.analyst, self.name = analyst, config.name
        self.step, self.num_simulations, self.seed = step, num_simulations, seed
        spec = analyst.builder.spec
        self._thread = ThreadPoolExecutor(1)  # renderers want to be called from one thread alone
        self._stage: Stage = self._thread.submit(make_stage, config, spec).result()
        self._stack = FrameStack(spec, 1)
        self.scene: Scene
        self.analysis: Analysis | None = None
        """Of the position before the last move."""
        self.actions: list[Any] = []
        self.scores = [0.0] * spec.num_players
        self.values: list[float] = []
        """Of the searched positions, seen by who moved."""
        self._begin()

    def warm_up(self) -> None:
        """See `Session.warm_up`."""
        self._search(self.version)

    def restart(self, version: int, seed: int | None = None) -> None:
        """Begin another episode: of that seed, or the next one. Raises Refusal for a seed below 0."""
        if seed is not None and seed < 0:
            raise Refusal("bad_value", f"seed={seed}: must be 0 or more")
        with self.changing(version):
            self.seed = self.seed + 1 if seed is None else seed
            self._begin()

    def advance(self, version: int) -> None:
        """Let the agent search and move; raises Refusal if the episode is over, or goes on meanwhile."""
        with self.lock:
            self.check_version(version)
            if self.scene.is_over:
                raise Refusal("game_over", "the episode is over")
            player = self.scene.to_play
        analysis = self._search(version)
        with self.changing(version):
            self.scene = self._thread.submit(self._stage.step, analysis.move).result()
            self._stack.push(self.scene.frame[None])
            self.analysis = analysis
            self.actions.append(analysis.move)
            self.values.append(analysis.value)
            self.scores[player] += self.scene.score

    def change(
        self, version: int, *, step: int | None = None, num_simulations: int | None = None
    ) -> None:
        """Change the checkpoint or the simulations; None leaves each as it is. Raises Refusal, and then changes nothing."""
        if num_simulations is not None:
            self.analyst.check_simulations(num_simulations)
        if step is not None:
            self.analyst.check_step(step)
        with self.changing(version):
            self.step = self.step if step is None else step
            self.num_simulations = num_simulations or self.num_simulations

    def close(self) -> None:
        """Free the environment."""
        self._thread.submit(self._stage.close).result()
        self._thread.shutdown()

    def record(self) -> dict[str, Any]:
        """What it takes to play the episode again, and what came of it."""
        with self.lock:
            return {
                "environment": self.name,
                "seed": self.seed,
                "learner_step": self.step,
                "simulations": self.num_simulations,
                "actions": list(self.actions),
                "values": list(self.values),
                "scores": list(self.scores),
                "is_over": self.scene.is_over,
            }

    def view(self) -> dict[str, Any]:
        """Everything that the page shows at once."""
        with self.lock:
            scene, shown = self.scene, self.scene.picture
            return {
                "version": self.version,
                "episode": {
                    "name": self.name,
                    "seed": self.seed,
                    "num_steps": len(self.actions),
                    "scores": list(self.scores),
                    "is_over": scene.is_over,
                    "steps_per_second": self._stage.steps_per_second,
                },
                "picture": None if isinstance(shown, str) else _data_url(shown),
                "text": shown if isinstance(shown, str) else None,
                "remark": self._stage.remark,
                "last": self._stage.named(self.actions[-1]) if self.actions else None,
                "value": self.values[-1] if self.values else None,
                "settings": {
                    "step": self.step,
                    "steps": self.analyst.checkpoints.steps(),
                    "simulations": self.num_simulations,
                    "max_simulations": MAX_SIMULATIONS,
                },
                "analysis": None if self.analysis is None else self._told(self.analysis),
            }

    def _search(self, version: int) -> Analysis:
        with self.lock:
            self.check_version(version)
            seen = Seen(self._stack.observation, self.scene.legal[None])
            step, num_simulations = self.step, self.num_simulations
        return self.analyst.analyse(seen, step, num_simulations, lambda: self.version != version)

    def _begin(self) -> None:
        self.analyst.reseed(self.seed)
        self.scene = self._thread.submit(self._stage.reset, self.seed).result()
        self._stack.reset_rows(np.ones(1, np.bool_), self.scene.frame[None])
        self.analysis, self.actions, self.values = None, [], []
        self.scores = [0.0] * len(self.scores)

    def _told(self, analysis: Analysis) -> dict[str, Any]:
        """A search as JSON: its root actions, the most visited first, and the line that it expected."""
        named, tree = self._stage.named, analysis.tree
        best = tree.children(ROOT_INDEX)[:1]
        # With chance codes every other node is an outcome, which is no action.
        line = tree.line(best[0], 2 * MAX_LINE) if best else []
        moves_expected = [node for node in line if not tree.is_outcome[node]][:MAX_LINE]
        (legal,) = np.nonzero(analysis.legal)
        moves = [
            {"action": slot, "name": named(analysis.actions[slot])} | analysis.numbers_of(slot)
            for slot in legal.tolist()
        ]
        return {
            **analysis.summary(),
            "moves": sorted(moves, key=lambda move: (not move["best"], -move["visits"])),
            "line": [named(tree.move(node)) for node in moves_expected],
        }


def _data_url(image: Any) -> str:
    return "data:image/png;base64," + base64.b64encode(encode_png(image)).decode()

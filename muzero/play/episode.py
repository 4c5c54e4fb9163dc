"""An episode that the agent plays step by step while the user watches."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import numpy as np

from mcts.base import ROOT_INDEX
from muzero.envs.rendering import Scene, Stage, make_stage
from muzero.envs.stacking import FrameStack
from muzero.evaluation.acting import Memory
from muzero.evaluation.play_search import MAX_SIMULATIONS
from muzero.layouts.base import Layout
from muzero.metrics.png import png_url
from muzero.play.analysis import Analysis
from muzero.play.analyst import AgentInput, Analyst
from muzero.play.errors import RequestError, Versioned
from muzero.runtime.periodic_evaluation.evaluator import limited_env

MAX_LINE = 8
PAST_MOVES = PLANNED_MOVES = 3
"""The imagined line starts this many moves ago, and continues with the search's plan."""


class Episode(Versioned):
    """An episode played by the agent with the same settings as in evaluation.

    Args:
        analyst: Runs the agent's searches.
        step: Learner step of the checkpoint.
        num_simulations: Simulations per move.
        seed: Seed of the first episode. It increases by one for each later episode.

    Raises:
        ValueError: If the environment cannot be created, or does not render a valid image.
        RequestError: If the checkpoint does not exist, or `num_simulations` is out of range.
    """

    _memory: Memory

    def __init__(self, analyst: Analyst, *, step: int, num_simulations: int, seed: int = 0) -> None:
        super().__init__()
        analyst.check_simulations(num_simulations)
        analyst.check_step(step)
        config = limited_env(analyst.builder)
        self.analyst, self.name = analyst, config.name
        self.step, self.num_simulations, self.seed = step, num_simulations, seed
        spec = analyst.builder.spec
        self._thread = ThreadPoolExecutor(1)  # renderers must always be called from the same thread
        self._stage: Stage = self._thread.submit(make_stage, config, spec).result()
        self._stack = FrameStack(spec, 1)
        self.scene: Scene
        self.analysis: Analysis | None = None
        """Search of the position before the last move."""
        self.actions: list[Any] = []
        self.scores = [0.0] * spec.num_players
        self.values: list[float] = []
        """Search value of each position, from the perspective of the player who moved."""
        self._frames: list[Any] = []
        """With a single-player layout: the latest frames, ending with the current one."""
        self._imagined: str | None = None
        self._begin()

    def warm_up(self) -> None:
        """Compile the search, so that this does not delay the first move."""
        self.analyst.warm_up(self._input(), self.step, self.num_simulations)

    def restart(self, version: int, seed: int | None = None) -> None:
        """Start a new episode with `seed`, or with the next seed if it is None.

        Raises RequestError if the seed is negative.
        """
        if seed is not None and seed < 0:
            raise RequestError("bad_value", f"seed={seed}: must be 0 or more")
        with self.changing(version):
            self.seed = self.seed + 1 if seed is None else seed
            self._begin()

    def advance(self, version: int) -> None:
        """Let the agent search and move.

        Raises RequestError if the episode is over, or if it changes during the search.
        """
        with self.lock:
            self.check_version(version)
            if self.scene.is_over:
                raise RequestError("game_over", "the episode is over")
            player = self.scene.to_play
        analysis = self._search(version)
        with self.changing(version):
            self.scene = self._thread.submit(self._stage.step, analysis.move).result()
            analysis.decision.record([self._memory])
            self._stack.push(self.scene.frame[None])
            self.analysis = analysis
            self.actions.append(analysis.move)
            self.values.append(analysis.value)
            self.scores[player] += self.scene.score
            if not isinstance(self.scene.picture, str):
                held = [analysis.move] * PLANNED_MOVES
                marked = self.analyst.draw_motion(
                    self.scene.picture, self.scene.frame, held, self.step
                )
                self.scene = replace(self.scene, picture=marked)
            if self._frames:
                self._frames = [*self._frames[-PAST_MOVES:], self.scene.frame.copy()]
                self._imagined = self._imagine(analysis)

    def change(
        self, version: int, *, step: int | None = None, num_simulations: int | None = None
    ) -> None:
        """Change the checkpoint or the simulation count. None keeps the current value.

        Nothing changes if a RequestError is raised.
        """
        if num_simulations is not None:
            self.analyst.check_simulations(num_simulations)
        if step is not None:
            self.analyst.check_step(step)
        with self.changing(version):
            self.step = self.step if step is None else step
            self.num_simulations = num_simulations or self.num_simulations

    def close(self) -> None:
        """Close the environment."""
        self._thread.submit(self._stage.close).result()
        self._thread.shutdown()

    def record(self) -> dict[str, Any]:
        """Return the seed and actions needed to replay the episode, and its results."""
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
        """Return the complete state that the page displays."""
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
                "is_truncated": scene.is_truncated,
                "picture": None if isinstance(shown, str) else png_url(shown),
                "imagined": self._imagined,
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
                "analysis": None if self.analysis is None else self._analysis_json(self.analysis),
            }

    def _input(self) -> AgentInput:
        scene = self.scene
        return AgentInput(self._stack.observation, scene.legal[None], scene.states, self._memory)

    def _search(self, version: int) -> Analysis:
        with self.lock:
            self.check_version(version)
            seen = self._input()
            step = self.step
            num_simulations = self.num_simulations
        return self.analyst.analyse(seen, step, num_simulations, lambda: self.version != version)

    def _begin(self) -> None:
        self.analyst.reseed(self.seed)
        self._memory = Memory()
        self.scene = self._thread.submit(self._stage.reset, self.seed).result()
        self._stack.reset_rows(np.ones(1, np.bool_), self.scene.frame[None])
        self.analysis, self.actions, self.values = None, [], []
        self.scores = [0.0] * len(self.scores)
        layout = self.analyst.builder.spec.state_layout
        self._frames = [self.scene.frame.copy()] if isinstance(layout, Layout) else []
        self._imagined = None

    def _imagine(self, analysis: Analysis) -> str | None:
        """Draw the last moves and the plan as the model imagines them, and as they happened."""
        if self.scene.is_over:  # the model does not learn the state after an end
            return self._imagined
        tree, past = analysis.tree, self.actions[-PAST_MOVES:]
        (played,) = (node for node in tree.children(ROOT_INDEX) if tree.move(node) == past[-1])
        plan = [tree.move(node) for node in tree.line(played, 1 + PLANNED_MOVES)[1:]]
        plan = [move.action for move in self._memory.plan.moves[:PLANNED_MOVES]] or plan
        image = self.analyst.imagine(self._frames[-len(past) - 1 :], [*past, *plan], self.step)
        return None if image is None else png_url(image)

    def _analysis_json(self, analysis: Analysis) -> dict[str, Any]:
        """Return a search as JSON: root actions, best first, and the principal variation."""
        named, tree = self._stage.named, analysis.tree
        best = tree.children(ROOT_INDEX)[:1]
        # With chance codes, every second node is an outcome rather than an action.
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

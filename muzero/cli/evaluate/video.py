"""`muzero-evaluate run=... video=FILE`: records an episode as an animation."""

import json
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from torch import Tensor

    from muzero.runtime.build.components import Builder


def film_episode(
    builder: "Builder", weights: "dict[str, Tensor]", version: int, path: Path, *, seed: int
) -> None:
    """Plays one episode with these weights and saves it. The last output line is JSON."""
    from muzero.evaluation.video import check_video, write_video
    from muzero.runtime.periodic_evaluation.evaluator import limited_env

    config = limited_env(builder)
    check_video(path, config)
    agent = builder.agent(1)
    agent.model.load(weights, version)
    film = write_video(path, config, agent, seed=seed)
    print(f"wrote {path}: {len(film.values)} steps, score {film.score:g}")
    final = {"video": str(path), "steps": len(film.values), "score": film.score}
    print(json.dumps(final | {"learner_step": version, "seed": seed}))

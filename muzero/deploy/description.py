"""The contents of `agent.json`: what a program needs to know to use the exported models."""

from dataclasses import asdict
from typing import Any

from muzero.config.environments import OpenSpielConfig
from muzero.runtime.build.components import Builder
from muzero.runtime.build.searches import search_settings

MEANINGS = {
    "observation": "Frames concatenated along the first axis after the batch, oldest first. At the "
    "start of an episode the first frame is repeated. The model scales pixels itself.",
    "latent": "Hidden state, to pass to recurrent_inference.",
    "next_latent": "Hidden state after the action.",
    "action": "An index, one index per choice (multi-discrete), or coordinates in [-1, 1].",
    "policy_logits": "Unmasked logits, concatenated by choice for multi-discrete actions. For "
    "continuous actions: means, then log standard deviations, of a Gaussian before tanh.",
    "value": "Expected return for the player to move, in scaled training rewards.",
    "reward": "Reward for the player who acted, in scaled training rewards.",
    "discount": "Factor for the next value; negative if the opponent moves next.",
}
"""A description of each input and output."""

_FRAMES = {
    "open_spiel": "OpenSpiel's observation tensor for the player to move (unless env.encoding "
    "selects other features), followed in two-player games by a channel filled with that "
    "player's number.",
    "gym": "The Gymnasium observation after the trainer's preprocessing: flattened, with images "
    "channels first, and normalized by the statistics in env.interface if "
    "env.normalize_observations is true.",
    "atari": "The screen after the standard Atari preprocessing, with the settings in env.",
}
_MOVER_VIEW = (
    "Backgammon features from the view of the player to move: the observation of muzero.make_env "
    "without its last feature, which is that player. When player 1 moves, the network's action i "
    "is OpenSpiel's action player_1_actions[i], and vice versa."
)


def describe(builder: Builder, step: int) -> dict[str, Any]:
    """Returns the description of an agent's observations, actions and search, as JSON types."""
    config, spec = builder.config, builder.spec
    parts = [] if spec.layout is None else spec.layout.slices()
    description: dict[str, Any] = {
        "format_version": 1,
        "learner_step": step,
        "env": asdict(config.env),
        "num_players": spec.num_players,
        "frame": {
            "description": _FRAMES[config.env.kind],
            "notes": list(spec.notes),
            "shape": list(spec.frame_shape),
            "num_stacked": spec.num_stacked_frames,
            "parts": [asdict(part) | {"start": at.start, "stop": at.stop} for part, at in parts],
            "parts_are_packed_bytes": spec.layout is not None and spec.layout.is_packed,
        },
        "num_actions": spec.num_actions,
        "actions": asdict(spec.actions),
        "dynamics": config.search.dynamics,
        "search": asdict(search_settings(config.search, config.evaluation.num_simulations or None)),
    }
    if isinstance(config.env, OpenSpielConfig):
        from muzero.envs.open_spiel_features import numbering_of  # other games need no OpenSpiel

        if (mirror := numbering_of(config.env).mirror) is not None:
            description["frame"]["description"] = _MOVER_VIEW
            description["player_1_actions"] = mirror.tolist()
    return description

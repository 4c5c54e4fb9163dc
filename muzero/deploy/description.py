"""The contents of `agent.json`: what a program needs to know to use the exported models."""

from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

from muzero.config.environments import OpenSpielConfig
from muzero.deploy.preprocessing import Preprocessing
from muzero.envs.interface import interface_settings
from muzero.envs.normalization import LINEAR_RANGE
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.searches import search_settings
from muzero.runtime.assembly.wins import with_wins

MEANINGS = {
    "observation": "Frames concatenated along the first axis after the batch, oldest first. At the "
    "start of an episode the first frame is repeated. A frame is the result of the steps in "
    "`preprocessing`, which include any scaling by bounds; policy.onnx applies them itself. The "
    "model scales uint8 pixels itself.",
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
MIXTURE_MEANINGS = {
    "reward": "Not the environment's reward, but the term that a search backs up: (1 - w) * Q + "
    "w * predicted reward, in scaled training rewards, where w is model_weight. The action is "
    "worth reward + discount * value.",
    "discount": "Factor for the next value: w * the task's discount * the predicted probability "
    "that the episode continues. It is 0 if the model has no weight.",
}
_POLICY_MEANINGS = {
    "observation": "The environment's observation, or this part of it, unchanged. With stacked "
    "frames, the axis after the batch holds the recent ones, oldest first; at the start of an "
    "episode the first is repeated.",
    "previous_action": "The environment's action that led to each frame, or this part of it.",
    "has_previous_action": "False for an episode's first frame, whose previous_action is ignored.",
    "to_play": "The player to move in each frame, 0 or 1.",
    "action_mask": "True for legal actions, in the layout action_mapping.mask_layout: `joint` has "
    "an entry for each action, and `per_choice` one for each value of each dimension.",
    "action": "The most likely legal action without a search, or this part of it, as the "
    "environment takes it. Play it action_mapping.action_repeat times.",
    "expected_return": "Discounted return for the player to move, in the environment's rewards "
    "(clipped if env.clip_reward is true).",
}
_PREPROCESSING = [
    "For each block, flatten its fields in row-major order and concatenate them. Discrete and "
    "MultiDiscrete values become one-hot, counted from the space's start. Append the fields of "
    "previous_action likewise, or zeros at the start of an episode. Reshape to input_shape.",
    "If offset is not null, scale by the bounds: x = (x - offset) / divisor.",
    "If channels_last is true, move the last axis to the front. Reshape to shape.",
    "If mean is not null: z = (x - mean) / std, and x = sign(z) * (min(|z|, linear_range) + "
    "log(1 + max(|z| - linear_range, 0))). Arrays broadcast as in NumPy.",
    "Convert to dtype. If to_play_value is not null, append a channel (or feature) that is filled "
    "with it if player 1 is to move, and with 0 otherwise. If player_1_actions is given, drop the "
    "last feature.",
    "The frame is the only block, unless frame.parts_are_packed_bytes is true. It then has the "
    "little-endian bytes of each block, and of the player to move, at start:stop of frame.parts, "
    "and zeros elsewhere.",
]
_ACTION_MAPPING = [
    "The action has one dimension for each entry of sizes, which is its number of values, or 0 if "
    "it is continuous. The fields take their dimensions in turn, in row-major order.",
    "Continuous: fraction = (tanh(mean) + 1) / 2, where the means are the first half of "
    "policy_logits. The action of recurrent_inference is 2 * fraction - 1.",
    "Otherwise, with actions.choices each dimension has its own logits, which give its number. "
    "Without them one index stands for all numbers, the first dimension being the most "
    "significant. fraction = number / max(size - 1, 1).",
    "value = low + fraction * (high - low), with the lowest and highest value of the field's "
    "space, rounded for integer spaces.",
]

_FRAMES = {
    "open_spiel": "OpenSpiel's observation tensor for the player to move (unless env.encoding "
    "selects other features), followed in two-player games by a channel filled with that "
    "player's number.",
    "gym": "The Gymnasium observation after the steps in `preprocessing`.",
    "atari": "The screen after the standard Atari preprocessing, with the settings in env.",
}
_MOVER_VIEW = (
    "Backgammon features from the view of the player to move: the observation of muzero.make_env "
    "without its last feature, which is that player. When player 1 moves, the network's action i "
    "is OpenSpiel's action player_1_actions[i], and vice versa."
)


def meanings(model: str, own: Mapping[str, str]) -> dict[str, str]:
    """Returns the description of each input and output of a model; the algorithm's `own` win."""
    texts = {**MEANINGS, **own}
    return texts | _POLICY_MEANINGS if model == "policy" else texts


def describe(
    builder: Builder, step: int, steps: Preprocessing, mask_layout: str | None
) -> dict[str, Any]:
    """Returns the description of an agent's observations, actions and search, as JSON types."""
    config, spec = builder.config, builder.spec
    search = search_settings(config.search, config.evaluation.num_simulations or None)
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
        "interface_settings": interface_settings(config, spec.return_bounds),
        "preprocessing": {
            "steps": _PREPROCESSING,
            "blocks": [block.described() for block in steps.blocks],
            "linear_range": LINEAR_RANGE,
            "to_play_value": steps.to_play_value,
        },
        "action_mapping": {
            "steps": _ACTION_MAPPING,
            "sizes": list(steps.actions.sizes),
            "fields": [field.described() for field in steps.action_fields],
            "mask_layout": mask_layout,
            "action_repeat": getattr(config.env, "action_repeat", None) or 1,
        },
        "reward_scale": steps.reward_scale,
        "num_actions": spec.num_actions,
        "actions": asdict(spec.actions),
        "dynamics": config.search.dynamics,
        "search": asdict(with_wins(search, config, spec)),
    }
    if spec.state_layout is not None:
        spec.state_layout.describe_export(description)
    if isinstance(config.env, OpenSpielConfig):
        from muzero.deploy.planes import describe_planes  # other games need no OpenSpiel

        description["frame"]["planes"] = describe_planes(config.env, spec)
        if steps.player_1_actions is not None:
            description["frame"]["description"] = _MOVER_VIEW
            description["player_1_actions"] = steps.player_1_actions
    return description

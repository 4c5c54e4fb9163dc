"""Environment settings."""

from dataclasses import dataclass, field
from typing import Any

from omegaconf import MISSING

from muzero.config.limits import (
    AT_LEAST_0,
    AT_LEAST_1,
    FINITE,
    POSITIVE,
    Range,
    limited,
    one_of,
    some_of,
)
from muzero.host import user_code

SCALES_BY_DTYPE = "scales_by_dtype"
FEW_CHANNELS = "few_channels"
FLOAT_BOOLEANS = "float_booleans"
JOINT_MASKS = "joint_masks"
"""The flags of `env.compatibility`."""


@dataclass(kw_only=True, slots=True)
class EnvConfig:
    """Settings shared by all environments."""

    kind: str = MISSING
    """Adapter: `open_spiel`, `gym` or `atari`."""
    name: str = MISSING
    """Used in the name of the run directory."""
    num_stacked_frames: int = limited(1, AT_LEAST_1)
    """Number of most recent frames in one observation."""
    max_episode_steps: int | None = limited(None, AT_LEAST_1)
    """Truncate episodes after this many steps; null uses only the environment's limit."""
    staggered: bool = False
    """Truncate the first self-play episodes at different steps, so that fixed-length episodes do
    not all end together. A replay buffer too small for whole episodes then still covers all their
    phases.
    """
    seats: bool = False
    """Give each player [its own observations and rewards](games.md#card-games), and learn a mixed
    policy. A new run sets this, with `algorithm=seats`, for hidden information, simultaneous moves,
    rewards that are not zero-sum, or more than two players.
    """
    interface: str | None = None
    """Written by a new run: JSON with the spaces, bounds, key order, channel layout, normalization
    statistics, reward scale and supports that the network was built for. A loaded agent uses them
    and reports how the environment has changed. `init_from` takes them from its source, unless the
    command has `env.interface=null`. With null, they are derived from the environment.
    """

    @property
    def tracker(self) -> str | None:
        """The layout whose tracker converts the observations; also its switch and its network."""
        return "sprites" if isinstance(self, GymConfig | AtariConfig) and self.sprites else None


@dataclass(kw_only=True, slots=True)
class OpenSpielConfig(EnvConfig):
    """A game that OpenSpiel lists."""

    kind: str = "open_spiel"
    name: str = "${env.game}"
    """Used in the name of the run directory."""
    game: str = MISSING
    """OpenSpiel's name of the game, such as connect_four."""
    parameters: dict[str, int | float | bool | str] = field(default_factory=dict)
    """OpenSpiel's parameters of the game, such as `env.parameters.board_size=5`."""
    turn_order: str = one_of("auto", "alternating", "repeated", default="auto")
    """`alternating`, `repeated` (a player may move twice in a row) or `auto` (detected from random
    games).
    """
    frame_shape: list[int] | None = limited(None, AT_LEAST_1)
    """Reshape the observation tensor to `[channels, height, width]` or `[features]`; null keeps
    OpenSpiel's shape.
    """
    encoding: str = one_of("tensor", "features", "mover_view", default="tensor")
    """What the network sees: `tensor` (OpenSpiel's observation tensor), `features` (2048: one plane
    per power of two; backgammon: checkers in units of TD-Gammon, dice one-hot, and whether half of
    a double has been played; Go and Othello: [planes](formats.md#planes-of-go-and-othello) such as
    liberties and legal moves) or `mover_view` (backgammon: `features` with the board and the
    actions mirrored for the second player, so that both players learn the same game).
    """
    observation_scale: float = limited(1.0, POSITIVE)
    """The network multiplies observations by this, which helps a latent model if they hold large
    counts. A run with `paper=` chooses it from random games.
    """
    ownership: bool = False
    """Go and Othello: also learn to predict [who owns each point](methods.md#the-latent-model)
    at the end of the game, and the final score. Needs a residual or board network.
    """
    afterstates: bool = False
    """Store the frame after each move and before its chance event, and learn its value (2048 and
    backgammon). The search then needs [one evaluation per action](methods.md#chance-nodes).
    """


@dataclass(kw_only=True, slots=True)
class GymConfig(EnvConfig):
    """Any Gymnasium environment."""

    kind: str = "gym"
    name: str = "${env.id}"
    """Used in the name of the run directory."""
    id: str = MISSING
    """Gymnasium id, such as CartPole-v1, `module:Id` for a custom environment, or a
    PettingZoo game such as `pettingzoo.classic:tictactoe_v3`.
    """
    factory: str | None = None
    """A function or class, as `module:name`, that returns a new environment; `env.id` is then only
    a label. `muzero.train(env=...)` sets both. One that returns a `VectorEnv` gets `num_envs`,
    if it has such a parameter.
    """
    kwargs: dict[str, Any] = field(default_factory=dict)
    """Keyword arguments of the environment."""
    library: str = one_of("gymnasium", "envpool", default="gymnasium")
    """The library that `env.id` belongs to. `env=envpool` sets it."""
    vectorization: str = one_of("sync", "async", "vector_entry_point", default="sync")
    """`sync` steps all environments in this process; `async` uses one process for each.
    `vector_entry_point` opens the id's [batched simulator](environments.md#batched-simulators)
    instead, which is automatic if it has no single environment.
    """
    num_players: int = limited(1, Range(1, 2))
    """1, or 2 for a zero-sum game. A new run sets 2 if `info["to_play"]` becomes 1."""
    turn_order: str = one_of("auto", "alternating", "repeated", default="auto")
    """`alternating` or `repeated` for two players; `auto` detects it from random games."""
    return_bounds: list[float] | None = limited(None, FINITE)
    """Lowest and highest return, checked against the value support; null if unknown."""
    reward_scale: float | None = limited(1.0, POSITIVE)
    """Factor applied to rewards for training, but not to reported scores. With null, a new run
    chooses it and the supports so that returns are about 1.
    """
    channels: str = one_of("detect", "first", "last", default="detect")
    """Channel axis of three-dimensional observations: `first`, `last`, or `detect` (last if it is
    a shortest axis or the other two form a square, or as random games of a board game show; logged
    at the start).
    """
    compatibility: list[str] = some_of(SCALES_BY_DTYPE, FEW_CHANNELS, FLOAT_BOOLEANS, JOINT_MASKS)
    """Written when a stored run is loaded, if it was trained with other conventions.
    `scales_by_dtype` ignores the bounds of a Box, and only divides uint8 by 255. `few_channels`
    detects channels in the last axis only if it is the shortest and at most 4 long.
    `float_booleans` stores a Box of booleans as float32. `joint_masks` reads an ambiguous action
    mask as `joint`.
    """
    structured_observations: bool = False
    """Keep the parts of a Dict or Tuple observation
    [separate](extending.md#structured-observations): images keep their shape and dtype and get a
    convolutional encoder, and custom encoders receive the parts by name. False flattens all parts
    into one vector.
    """
    previous_action: bool | None = False
    """Add the action that led to each frame to that frame: discrete choices one-hot, and zeros at
    the start of an episode. With null, a new run enables it if `network.memory` is set, or if it
    [finds hidden state](methods.md#action-values).
    """
    normalize_observations: bool | None = False
    """Standardize observations with the mean and standard deviation of random play. The statistics
    are fixed before training, shared by all actors and saved with the agent. Discrete, bool and
    uint8 parts are left as they are. With null, a new run rescales a part by its range in random
    play, and only if a feature or channel is too small, too large or too far from 0 for the
    network.
    """
    sprites: bool = False
    """Read an image as a table of [moving objects](atari.md#sprites). A new run sets this if
    random play finds flat colours, unless the command sets it to false.
    """
    mask_layout: str | None = field(default=None, metadata={"choices": ("per_choice", "joint")})
    """Flat action masks of an action with several choices: `per_choice` has one entry per value of
    each choice (sb3-contrib), `joint` one per combination. Null decides by the length. Where both
    fit, a new run needs this setting, unless the mask comes from `action_masks()`.
    """
    action_bins: int | None = limited(None, Range(2))
    """Discretize each continuous action dimension into this many evenly spaced values. Null keeps
    them continuous, or uses 11 if the action also has discrete choices.
    """
    action_repeat: int | None = limited(1, AT_LEAST_1)
    """Repeat each action this many times, counted as one step. With null, a new run chooses it."""
    stochastic: bool | None = False
    """Whether an action can have different outcomes at the same observation. If so, a new run
    learns chance outcomes (`network.transition=codes`). Null detects it from random play.
    """
    info_keys: list[str] = field(default_factory=list)
    """Entries of the `info` returned by `step` to store in the replay buffer, as targets for
    [auxiliary losses](extending.md#auxiliary-losses). Each must be a number or an array of fixed
    shape.
    """
    max_restarts: int = limited(0, AT_LEAST_0)
    """Number of times that an environment is restarted, with a warning, after it raises an error
    or returns NaN or infinity. The next such fault ends the run.
    """

    def __getstate__(self) -> Any:
        return user_code.section_state(self, self.factory or self.id)

    def __setstate__(self, state: Any) -> None:
        user_code.restore_section(self, state)


@dataclass(kw_only=True, slots=True)
class AtariConfig(EnvConfig):
    """Any game that ale-py ships, with the standard preprocessing."""

    kind: str = "atari"
    name: str = "${env.game}"
    """Used in the name of the run directory."""
    num_stacked_frames: int = limited(4, AT_LEAST_1)
    """Number of most recent frames in one observation."""
    game: str = MISSING
    """ale-py's name of the game, such as pong."""
    frame_skip: int = limited(4, AT_LEAST_1)
    """Emulator frames per action; the last two are max-pooled."""
    repeat_action_probability: float = limited(0.0, Range(0, 1, high_open=True))
    """Probability that the emulator repeats the last action (sticky actions: 0.25)."""
    noop_max: int = limited(30, AT_LEAST_0)
    """Maximum number of no-ops at the start of an episode."""
    sprites: bool = False
    """Read the full screen as a table of [moving objects](atari.md#sprites), instead of
    resized pixels. `env=atari` sets this, unless the command sets it to false or has settings for
    pixels.
    """
    screen_size: int = limited(84, Range(16))
    """Height and width of a frame after resizing."""
    grayscale: bool = True
    """Use grayscale frames (1 channel) instead of color (3)."""
    episodic_life: bool = False
    """Whether losing a life ends the episode for the learner."""
    clip_reward: bool = True
    """Whether rewards are clipped to [-1, 1] for training; reported scores are not."""
    full_action_space: bool = False
    """Use all 18 actions instead of the game's minimal set."""
    max_frames: int = limited(108_000, AT_LEAST_1)
    """Emulator frames after which an episode is truncated."""

"""Former name of `muzero.envs.named_objects`."""

from muzero.envs.named_objects import is_anonymous, name_of

__all__ = ["is_anonymous", "name_of"]

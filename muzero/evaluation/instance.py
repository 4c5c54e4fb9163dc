"""Resets an environment to the instance that a user describes, and checks that it was read."""

import logging
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    import gymnasium

logger = logging.getLogger(__name__)


class Instance(NamedTuple):
    """The arguments of `reset`."""

    seed: int
    options: Mapping[str, Any] | None

    def reset(self, env: "gymnasium.Env[Any, Any]") -> tuple[Any, dict[str, Any]]:
        """Resets `env` with a copy of the options, which it may modify."""
        return env.reset(seed=self.seed, options=None if self.options is None else {**self.options})

    def checked_reset(self, env: "gymnasium.Env[Any, Any]") -> tuple[Any, dict[str, Any]]:
        """Like `reset`, and warns of options that `env` does not read.

        Raises:
            ValueError: The reset fails, reads no option, or reads a missing one instead.
        """
        if not self.options:
            return self.reset(env)
        options = _TrackedOptions(self.options)
        try:
            result = env.reset(seed=self.seed, options=options)
        except (ValueError, LookupError, TypeError) as error:
            raise ValueError(
                f"reset failed with the options {list(self.options)} ({type(error).__name__}: "
                f"{error}). Check their names and shapes. An instance of another size also needs "
                "the environment's arguments, such as env.kwargs.NAME=SIZE"
            ) from error

        if unread := [name for name in self.options if name not in options.read]:
            message = f"the environment's reset did not read the options {unread}"
            if missing := sorted(options.read - self.options.keys()):
                raise ValueError(f"{message}, but looked for {missing}; rename or remove them")
            if not options.read:
                raise ValueError(f"{message}; use them in reset, or select the instance by seed")
            logger.warning(message)
        return result


class _TrackedOptions(dict[str, Any]):
    """Records the keys that are looked up. Iterating or copying counts as reading all of them."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        super().__init__(options)
        self.read: set[Any] = set()

    def __getitem__(self, key: str) -> Any:
        self.read.add(key)
        return super().__getitem__(key)

    def __contains__(self, key: object) -> bool:
        self.read.add(key)
        return super().__contains__(key)

    def __iter__(self) -> Iterator[str]:
        # Without this override, `**options` and `dict(options)` would bypass `__getitem__`.
        return super().__iter__()

    def __reduce__(self) -> Any:
        return dict, (dict(self),)

    def get(self, key: str, default: Any = None) -> Any:
        self.read.add(key)
        return super().get(key, default)

    def pop(self, key: str, *default: Any) -> Any:
        self.read.add(key)
        return super().pop(key, *default)

    def setdefault(self, key: str, default: Any = None) -> Any:
        self.read.add(key)
        return super().setdefault(key, default)

    def items(self) -> Any:
        return dict(self).items()

    def values(self) -> Any:
        return dict(self).values()

"""Lets an error carry the setting that solves it, for the code that reports the error."""

_ATTRIBUTE = "new_run_setting"


def with_advice[Error: BaseException](error: Error, setting: str | None) -> Error:
    """Returns `error`, marked with a setting that solves it, but that only a new run can take.

    The error keeps its type, and the mark survives pickling.

    Args:
        setting: An override of `env` or `network`, such as `env.turn_order=repeated`.
    """
    setattr(error, _ATTRIBUTE, setting)
    return error


def advice_of(error: BaseException | None) -> str | None:
    """Returns the setting with which an error, or one that led to it, was marked."""
    while error is not None:
        # Gymnasium raises the error of a subprocess as the argument of another.
        for each in (error, *error.args):
            if setting := getattr(each, _ATTRIBUTE, None):
                return str(setting)
        error = error.__cause__ or error.__context__
    return None

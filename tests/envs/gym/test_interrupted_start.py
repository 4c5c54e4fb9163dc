"""Ctrl-C while the subprocesses of environments start."""

import functools
import signal

import gymnasium

from muzero.config.environments import GymConfig
from muzero.envs.gym import vector


class CtrlC:
    """Interrupts the process that unpickles it, which has not yet installed any handler."""

    def __reduce__(self):
        return signal.raise_signal, (signal.SIGINT,)


def test_subprocess_survives_ctrl_c_during_its_imports(monkeypatch, capfd):
    make = vector._make_in_subprocess

    def make_interrupted(_, *arguments):
        env = gymnasium.Wrapper(make(*arguments))
        env.blocked = signal.pthread_sigmask(signal.SIG_BLOCK, ())
        return env

    monkeypatch.setattr(vector, "_make_in_subprocess", functools.partial(make_interrupted, CtrlC()))
    # A shell's background job ignores Ctrl-C, which the subprocess would inherit.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        rows = vector.AsyncRows(GymConfig(id="CartPole-v1", name="pole"), 1, 2)
    finally:
        signal.signal(signal.SIGINT, before)
    blocked = rows._envs.get_attr("blocked")
    rows.close()

    assert blocked == (set(),)
    assert signal.pthread_sigmask(signal.SIG_BLOCK, ()) == set()
    assert capfd.readouterr().err == ""

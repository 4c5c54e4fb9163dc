"""A declaration outside of `metadata["muzero"]` is reported instead of ignored."""

from types import SimpleNamespace as Env

import pytest

from muzero.envs.task.declaration import checked_declarations

LAYOUT = [(0, 0, 0)]


@pytest.mark.parametrize(
    ("env", "key"),
    [
        (Env(metadata={"table": {"num_rows": 5}}), "table"),
        (Env(action_layout=LAYOUT), "action_layout"),
    ],
)
def test_misplaced_entry_is_rejected_with_its_place(env, key):
    with pytest.raises(ValueError, match=rf'Game: .* move it to metadata\["muzero"\]\["{key}"\]'):
        checked_declarations("Game", [Env(), env])


def test_wrapper_may_declare_what_the_game_has_as_an_attribute():
    wrapper = Env(metadata={"muzero": {"action_layout": LAYOUT}})
    owners = [wrapper, Env(action_layout=LAYOUT)]
    assert checked_declarations("Game", owners) == {"action_layout": LAYOUT}

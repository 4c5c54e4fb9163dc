"""Experiments and saved configs load as editors save them, or the error names the file."""

import codecs

import hydra
import pytest
from hydra.core.config_store import ConfigStore
from hydra.errors import HydraException

from muzero.config.compose import compose
from muzero.config.sources import read_yaml, recipe_sources
from muzero.config.store import CONFIG_FILE, config_dir, load_config, register, save_config

PLAIN = "# @package _global_\nlearner:\n  num_steps: 1234\n"
NOT_UTF8 = r"mine\.yaml is not UTF-8 text; save it as UTF-8"
SAVED_AS = {
    "plain": PLAIN.encode(),
    "byte order mark": codecs.BOM_UTF8 + PLAIN.encode(),
    "Windows": PLAIN.replace("\n", "\r\n").encode(),
    "dashes": b"---\n" + PLAIN.encode(),
    "everything": ("\ufeff\n# Jürgen's\n---\n" + PLAIN + "\n\n...\n")
    .replace("\n", "\r\n")
    .encode(),
}


def composed(folder, content):
    (folder / "experiment").mkdir()
    (folder / "experiment" / "mine.yaml").write_bytes(content)
    (folder / "root.yaml").write_text("learner: {num_steps: 1}\n")
    with recipe_sources(), hydra.initialize_config_dir(config_dir=str(folder)):
        return hydra.compose("root", overrides=["+experiment=mine"])


@pytest.mark.parametrize("name", SAVED_AS)
def test_experiment_loads_as_editors_save_it(tmp_path, name):
    assert composed(tmp_path, SAVED_AS[name]) == {"learner": {"num_steps": 1234}}


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ("# Jürgen's\nseed: 1\n".encode("cp1252"), NOT_UTF8),
        ("seed: 1\n".encode("utf-16"), NOT_UTF8),
        ("seed: 1\nname: x\n".encode("utf-16-le"), NOT_UTF8),
        (b"learner:\n\tnum_steps: 5\n", r"mine\.yaml, line 2: .*spaces, not with tabs"),
        (b"- 1\n- 2\n", r"mine\.yaml must hold settings"),
    ],
)
def test_unreadable_file_is_named_in_the_error(tmp_path, content, words):
    with pytest.raises(HydraException, match=words):
        composed(tmp_path, content)
    with pytest.raises(ValueError, match=words):
        read_yaml(tmp_path / "experiment" / "mine.yaml")


def test_saved_config_loads_after_editing_on_windows(tmp_path):
    path = save_config(compose(["seed=7"]), tmp_path)
    path.write_bytes(("\ufeff---\n" + path.read_text()).replace("\n", "\r\n").encode())
    assert path.name == CONFIG_FILE
    assert load_config(tmp_path).seed == 7


def test_optuna_maximizes_the_objective():
    sweepers = ConfigStore.instance().repo["hydra"]["sweeper"]
    installed = dict(sweepers)
    # The plugin's default.
    node = {"_target_": "optuna", "direction": "minimize", "n_trials": 20}
    ConfigStore.instance().store(group="hydra/sweeper", name="optuna", node=node, replace=True)
    try:
        register()
        with hydra.initialize_config_dir(config_dir=config_dir()):
            chosen = ["hydra/sweeper=optuna"]
            read = hydra.compose("config", overrides=chosen, return_hydra_config=True).hydra.sweeper
            chosen.append("hydra.sweeper.direction=minimize")
            explicit = hydra.compose(
                "config", overrides=chosen, return_hydra_config=True
            ).hydra.sweeper
    finally:
        del sweepers["optuna.yaml"]
        sweepers.update(installed)
    assert (read.direction, read.n_trials, explicit.direction) == ("maximize", 20, "minimize")


def test_modified_file_is_not_read_from_the_cache(tmp_path):
    path = tmp_path / "some.yaml"
    path.write_text("learner: {num_steps: 1}")
    read_yaml(path).learner.num_steps = 5
    assert read_yaml(path).learner.num_steps == 1
    path.write_text("learner: {num_steps: 2}")
    assert read_yaml(path).learner.num_steps == 2

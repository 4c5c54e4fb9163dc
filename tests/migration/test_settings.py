"""Stored settings load the same whatever the schema's defaults are."""

import copy
import dataclasses
import json
import shutil
import tarfile
from dataclasses import asdict
from pathlib import Path

import pytest
import yaml

from muzero.checkpoint import CheckpointManager
from muzero.config import store
from muzero.config.compose import compose
from muzero.config.differences import NOT_SAVED
from muzero.config.downloaded import MARKER
from muzero.config.schema import VARIANTS, Config
from muzero.config.store import load_config, plain_settings, save_config
from muzero.envs.interface import saved_interface, saved_layout
from muzero.host.builtin_agents import DIRECTORY
from muzero.layouts.registry import BUILT_IN
from muzero.migration import settings
from muzero.migration.settings import VERSION, VERSION_KEY, migrate, stored_defaults, with_version

ARCHIVES = sorted((Path(__file__).parents[1] / "promises").glob("format_*.tar.*"))
REQUIRED = {"env.game", "env.id"}


def classes():
    """Yields the name of each section with each class that it can have."""
    for field in dataclasses.fields(Config):
        if dataclasses.is_dataclass(field.default_factory):
            for each in VARIANTS.get(field.name, {"": field.default_factory}).values():
                yield field.name, each


CLASSES = list(classes())


def edit(run, change):
    saved = yaml.safe_load((run / "config.yaml").read_text())
    change(saved)
    (run / "config.yaml").write_text(yaml.safe_dump(saved))


@pytest.fixture
def run(tmp_path):
    save_config(compose(["experiment=tictactoe"]), tmp_path)
    return tmp_path


@pytest.mark.parametrize(("section", "schema"), CLASSES)
def test_table_has_exactly_the_settings_of_the_schema(section, schema):
    """A new setting needs a line in stored_defaults.yaml, and a removed one moves to `removed`."""
    kind = {"kind": schema().kind} if section in VARIANTS else {}
    filled = migrate({section: kind}, Path())[section]
    own = {field.name for field in dataclasses.fields(schema)}
    assert set(filled) == {name for name in own if f"{section}.{name}" not in REQUIRED}
    assert not {f"{section}.{name}" for name in own} & stored_defaults()["removed"].keys()


def test_table_has_exactly_the_sections_of_the_schema():
    assert set(migrate({}, Path())) == set(asdict(Config())) - set(NOT_SAVED)


def another(value):
    if isinstance(value, bool):
        return not value
    if isinstance(value, dict):
        return {"added": 1}
    return value + (type(value)(1) if not isinstance(value, list) else [1])


def with_other_defaults(schema):
    """Returns a subclass in which every default is another value of the setting's type."""
    selected_by_kind = [each for section, each in CLASSES if section in VARIANTS]
    changed = []
    for field in dataclasses.fields(schema):
        if field.name == "kind" and schema in selected_by_kind:
            continue
        value = getattr(schema(), field.name)
        if dataclasses.is_dataclass(value):
            factory = with_other_defaults(type(value))
        else:
            other = field.type.__args__[0]() if value is None else another(value)
            factory = lambda other=other: other  # noqa: E731
        changed.append((field.name, field.type, dataclasses.field(default_factory=factory)))
    return dataclasses.make_dataclass(schema.__name__, changed, bases=(schema,), kw_only=True)


@pytest.fixture
def change_defaults(monkeypatch):
    def change():
        monkeypatch.setattr(store, "cloned", copy.deepcopy)  # the subclasses cannot be pickled
        monkeypatch.setattr(store, "Config", with_other_defaults(Config))
        for kinds in VARIANTS.values():
            for kind, schema in kinds.items():
                monkeypatch.setitem(kinds, kind, with_other_defaults(schema))
        store._typed_settings.cache_clear()

    yield change
    store._typed_settings.cache_clear()


def test_changed_defaults_change_no_setting_that_a_run_lacks(run, change_defaults):
    def keep_only_required(saved):
        saved.clear()
        saved.update(
            env={"kind": "gym", "id": "CartPole-v1"},
            network={"kind": "custom", "target": "a:B"},
            runtime={"kind": "ray"},
        )

    edit(run, keep_only_required)
    before = asdict(load_config(run))
    change_defaults()
    assert store.Config().learner.batch_size != Config().learner.batch_size
    assert asdict(load_config(run)) == before


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    """The config of every released run and included agent, and of a download, by directory."""
    tmp_path = tmp_path_factory.mktemp("stored")
    for path in ARCHIVES:
        with tarfile.open(path) as archive:
            for member in archive:
                if member.name.endswith("/config.yaml"):
                    target = tmp_path / path.name / member.name
                    target.parent.mkdir(parents=True)
                    target.write_bytes(archive.extractfile(member).read())
    downloaded = tmp_path / "downloaded"
    downloaded.mkdir()
    shutil.copy(DIRECTORY / "othello" / "config.yaml", downloaded)
    (downloaded / MARKER).touch()
    runs = [path.parent for root in (tmp_path, DIRECTORY) for path in root.rglob("config.yaml")]
    assert len(runs) > 40
    return {run: load_config(run) for run in runs}


@pytest.mark.medium
def test_changed_defaults_change_no_released_run_or_included_agent(stored, change_defaults):
    change_defaults()
    for run, before in stored.items():
        assert asdict(load_config(run)) == asdict(before), run


@pytest.mark.medium
def test_stored_layouts_take_no_field_from_the_defaults_of_their_class(stored):
    names = set()
    for run, config in stored.items():
        entries = saved_interface(config.env)
        assert "board_game" not in entries
        if layout := saved_layout(config.env):
            names.add(layout.name)
            assert entries["layout"][layout.name].keys() == layout.to_plain().keys(), run
    assert names == set(BUILT_IN)


@pytest.mark.parametrize("text", ["{", "[]", '{"board_game": 1}', '{"board_game": {"table": 1}}'])
def test_damaged_interface_is_left_for_its_reader_to_report(text):
    assert migrate({"env": {"interface": text}}, Path())["env"]["interface"] == text


def test_key_names_in_a_migrated_interface_stay_text(run):
    def make_old(saved):
        del saved[VERSION_KEY]
        saved["env"]["interface"] = r'{"agents": ["\u0024{seed}"]}'

    edit(run, make_old)
    assert saved_interface(load_config(run).env) == {"agents": ["${seed}"]}


def test_checkpoint_copy_is_migrated_like_the_file(run):
    def make_old(saved):
        del saved[VERSION_KEY], saved["graph"], saved["learner"]["average_decay"]

    edit(run, make_old)
    with CheckpointManager(run / "checkpoints") as checkpoints:
        checkpoints.save(1, {"config": yaml.safe_load((run / "config.yaml").read_text())})
        assert checkpoints.load(1).json("config") == plain_settings(load_config(run))


def test_saved_config_has_the_version_and_loading_leaves_an_old_one_unchanged(run):
    path = run / "config.yaml"
    assert yaml.safe_load(path.read_text())[VERSION_KEY] == VERSION
    current = load_config(run)
    edit(run, lambda saved: saved.pop(VERSION_KEY))
    content = path.read_bytes()
    assert load_config(run) == current and path.read_bytes() == content


def test_newer_version_asks_for_an_upgrade(run):
    edit(run, lambda saved: saved.update({VERSION_KEY: VERSION + 1, "added": {"later": 1}}))
    newer = yaml.safe_load((run / "config.yaml").read_text())
    with CheckpointManager(run / "checkpoints") as checkpoints:
        checkpoints.save(1, {"config": newer, "state": {"a": 1}})
        checkpoint = checkpoints.load(1)
    message = r"config\.(yaml|json) was saved by a newer release .* Upgrade muzero to use it$"
    with pytest.raises(ValueError, match=message):
        load_config(run)
    for part in ("config", "state"):
        with pytest.raises(ValueError, match=message):
            checkpoint.json(part)


@pytest.mark.parametrize("change", [{VERSION_KEY: "one"}, {VERSION_KEY: -1}, {"search": None}])
def test_invalid_version_or_section_names_the_file(run, change):
    edit(run, lambda saved: saved.update(change))
    with pytest.raises(ValueError, match=rf"config.yaml cannot be read: {next(iter(change))} is"):
        load_config(run)


@pytest.mark.parametrize(("value", "num_warnings"), [(0.0, 0), (0.5, 1)])
def test_removed_setting_is_dropped_and_warns_once_if_it_was_used(
    run, monkeypatch, caplog, value, num_warnings
):
    before = load_config(run)
    table = {**stored_defaults(), "removed": {"search.gone": 0.0}}
    monkeypatch.setattr(settings, "stored_defaults", lambda: table)
    edit(run, lambda saved: saved["search"].update(gone=value))
    assert load_config(run) == load_config(run) == before
    assert caplog.text.count("search.gone=0.5, a setting that no longer exists") == num_warnings


def test_checkpoint_copy_can_replace_the_file(run):
    config = load_config(run)
    (run / "config.yaml").write_text(json.dumps(with_version(asdict(config))))
    assert load_config(run) == config

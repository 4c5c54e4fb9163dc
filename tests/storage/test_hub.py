"""Agents from the Hugging Face Hub, downloaded by the real client from a local mock."""

import json
import shutil
import socket
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from pyspiel import load_game
from safetensors.torch import load

from muzero import export_agent, load_agent
from muzero.checkpoint import CheckpointManager
from muzero.runtime.players import open_checkpoint
from muzero.storage.runs import results_folder, run_folder, saved_run
from tests.storage.mock_hub import Files, MockHub, commit_of

STEP = open_checkpoint(run_folder("builtin:connect_four")).step
LOWER_STEP = STEP // 2
CHECKPOINT = f"checkpoints/step_{STEP:08d}"
WEIGHTS, MANIFEST = f"{CHECKPOINT}/acting.safetensors", f"{CHECKPOINT}/MANIFEST.json"


def files_of(folder: Path) -> Files:
    paths = [path for path in folder.rglob("*") if path.is_file()]
    return {str(path.relative_to(folder)): path.read_bytes() for path in paths}


@pytest.fixture
def hub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[MockHub]:
    """A hub with the built-in Connect Four agent as `ann/four`."""
    constants = pytest.importorskip("huggingface_hub.constants")
    with MockHub() as server:
        server.repositories["ann/four"] = files_of(run_folder("builtin:connect_four"))
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        monkeypatch.setattr(constants, "ENDPOINT", server.url)
        template = server.url + "/{repo_id}/resolve/{revision}/{filename}"
        monkeypatch.setattr(constants, "HUGGINGFACE_CO_URL_TEMPLATE", template)
        # Older clients copy the constant when they are imported.
        copy = "huggingface_hub.file_download.HUGGINGFACE_CO_URL_TEMPLATE"
        monkeypatch.setattr(copy, template, raising=False)
        resolve = socket.getaddrinfo

        def resolve_only_the_mock(host, port, *arguments, **options):
            if (host, port) != server.server_address:
                pytest.fail(f"the client tried to reach {host}:{port}")
            return resolve(host, port, *arguments, **options)

        monkeypatch.setattr(socket, "getaddrinfo", resolve_only_the_mock)
        monkeypatch.setattr(constants, "HF_HUB_OFFLINE", False)
        monkeypatch.setattr(constants, "HF_HUB_ETAG_TIMEOUT", constants.DEFAULT_ETAG_TIMEOUT)
        monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "client"))
        monkeypatch.setattr(constants, "HF_HUB_DISABLE_IMPLICIT_TOKEN", True)
        monkeypatch.setattr(constants, "HF_HUB_DISABLE_TELEMETRY", True)
        yield server
        server.shutdown()


def test_agent_is_downloaded_once_and_plays(hub: MockHub) -> None:
    commit = commit_of(hub.repositories["ann/four"])
    folder = run_folder("hf://ann/four")
    assert folder == saved_run("hf://ann/four") == run_folder(f"hf://ann/four@{commit}")
    assert results_folder("hf://ann/four") == Path("runs/hub/ann/four")
    agent = load_agent("hf://ann/four", num_simulations=0, device="cpu")
    assert agent.choose(load_game("connect_four").new_initial_state()).action == 3
    assert hub.downloads.count(WEIGHTS) == 1


def test_only_config_manifests_and_weights_are_downloaded(hub: MockHub) -> None:
    expected = set(hub.repositories["ann/four"])
    for file in ("shimmy.py", "checkpoints/a.py", f"{CHECKPOINT}/a.pkl", f"{CHECKPOINT}/a.json"):
        hub.repositories["ann/four"][file] = b"print('hello')"
    folder = run_folder("hf://ann/four")
    assert set(hub.downloads) == expected == set(files_of(folder)) - {"DOWNLOADED"}


@pytest.mark.parametrize("path", ["code.py", "../../other.json", "/tmp/other.json", "a.pkl"])
def test_manifest_cannot_request_other_files(hub: MockHub, path: str) -> None:
    files = hub.repositories["ann/four"]
    manifest = json.loads(files[MANIFEST])
    manifest["parts"]["acting"]["files"][0]["path"] = path
    files |= {MANIFEST: json.dumps(manifest).encode(), f"{CHECKPOINT}/{path}": b""}
    with pytest.raises(ValueError, match="not a checkpoint data file"):
        run_folder("hf://ann/four")
    assert hub.downloads == ["config.yaml", MANIFEST]


def test_updated_agent_plays_even_with_a_lower_step(hub: MockHub, tmp_path: Path) -> None:
    old = hub.repositories["ann/four"]
    assert load_agent("hf://ann/four", num_simulations=0, device="cpu").model.version == STEP
    with CheckpointManager(tmp_path / "new" / "checkpoints") as manager:
        manager.save(LOWER_STEP, {"acting": load(old[WEIGHTS])})
    hub.repositories["ann/four"] = files_of(tmp_path / "new") | {"config.yaml": old["config.yaml"]}
    assert load_agent("hf://ann/four", num_simulations=0, device="cpu").model.version == LOWER_STEP


def test_second_upload_plays_although_the_first_remains(hub: MockHub, tmp_path: Path) -> None:
    old, run = hub.repositories["ann/four"], tmp_path / "run"
    with CheckpointManager(run / "checkpoints") as manager:
        manager.save(LOWER_STEP, {"acting": load(old[WEIGHTS])})
    (run / "config.yaml").write_bytes(old["config.yaml"])
    folder = export_agent(run, tmp_path / "agent").folder
    hub.repositories["ann/four"] = old | files_of(folder)
    assert load_agent("hf://ann/four", num_simulations=0, device="cpu").model.version == LOWER_STEP
    assert WEIGHTS not in hub.downloads
    # As after `hf download --local-dir`, or a Git clone.
    shutil.copytree(run_folder("builtin:connect_four") / CHECKPOINT, folder / CHECKPOINT)
    assert load_agent(folder, num_simulations=0, device="cpu").model.version == LOWER_STEP
    shutil.rmtree(folder / "checkpoints" / f"step_{LOWER_STEP:08d}")
    with pytest.raises(ValueError, match=f"no checkpoint of learner step {LOWER_STEP}"):
        load_agent(folder)


def test_hub_agent_cannot_import_a_module_or_interpolate(hub, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("tidy_up.py").write_text("open('imported', 'w').close()")
    files = hub.repositories["ann/four"]
    config = files["config.yaml"]
    files["config.yaml"] = config.replace(b"game: connect", b"game: tidy_up:connect")
    with pytest.raises(ValueError, match="would import the module tidy_up"):
        load_agent("hf://ann/four")
    assert not Path("imported").exists()
    files["config.yaml"] = config.replace(b"name: connect_four", b"name: ${oc.env:HOME}")
    with pytest.raises(ValueError, match=r"^run=hf://ann/four: config.yaml, line \d+: the interp"):
        run_folder("hf://ann/four")


def test_broken_download_is_reported_and_not_kept(hub: MockHub, monkeypatch) -> None:
    monkeypatch.setattr(time, "sleep", lambda _: None)  # between the client's retries
    hub.truncates_weights = True
    with pytest.raises(ValueError, match=r"download of \S+acting.safetensors failed .*try again"):
        run_folder("hf://ann/four")
    hub.is_down = True
    with pytest.raises(ValueError, match=r"cannot be reached.*not been downloaded before"):
        run_folder("hf://ann/four")
    hub.truncates_weights = hub.is_down = False
    assert (run_folder("hf://ann/four") / WEIGHTS).is_file()


@pytest.mark.parametrize(
    ("file", "content", "message"),
    [
        (WEIGHTS, b"version https://git-lfs", "does not match the checksum"),
        (WEIGHTS, None, "acting.safetensors is missing from the repository"),
        (MANIFEST, b"<html>", "MANIFEST.json is not a valid manifest"),
        ("config.yaml", None, "it has no config.yaml"),
    ],
)
def test_damaged_upload_is_reported(hub: MockHub, file, content, message) -> None:
    del hub.repositories["ann/four"][file]
    if content is not None:
        hub.repositories["ann/four"][file] = content
    with pytest.raises(ValueError, match=message):
        run_folder("hf://ann/four")


def test_damaged_local_copy_is_downloaded_again(hub: MockHub) -> None:
    (run_folder("hf://ann/four") / WEIGHTS).write_bytes(b"")
    assert files_of(run_folder("hf://ann/four"))[WEIGHTS] == hub.repositories["ann/four"][WEIGHTS]


def test_earlier_download_is_used_with_a_warning_when_the_hub_is_down(hub, caplog) -> None:
    folder = run_folder("hf://ann/four")
    hub.is_down = True
    assert run_folder("hf://ann/four") == folder
    assert f"using the earlier download of commit {folder.name}" in caplog.text


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("hf://ann", "write hf://owner/name"),
        ("hf://ann/../x", "write hf://owner/name"),
        ("hf://../x", "write hf://owner/name"),
        ("hf://ann/four@../../x", "write hf://owner/name"),
        ("hf://ann/fuor", "no repository ann/fuor, or it is private"),
        ("hf://ann/four@v9", "no branch, tag or commit named v9"),
    ],
)
def test_wrong_name_is_reported(hub: MockHub, name: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        run_folder(name)


def test_missing_client_is_named_with_its_install_line(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "huggingface_hub", None)
    with pytest.raises(ValueError, match=r'pip install "\.\[hub\]"'):
        run_folder("hf://ann/hex")

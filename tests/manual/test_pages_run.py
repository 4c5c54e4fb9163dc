"""Runs every command and Python snippet of the manual at smoke size.

Pages are discovered, so a new one needs no change here unless it refers to a new kind of file.
A code block that cannot run is preceded by `<!-- not run: reason -->`.
"""

import ast
import functools
import re
import shlex
import shutil
import sys
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import gymnasium
import pytest

import muzero
from muzero.play.web import PlayServer
from tests.config.typed_commands import PAGES, ROOT, code_blocks, commands
from tests.typed import type_command

pytestmark = [
    pytest.mark.slow,
    # Ray leaves files and processes for the garbage collector.
    pytest.mark.filterwarnings("ignore::ResourceWarning"),
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]

DOCS = ROOT / "docs"
SMOKE = (
    "debug=smoke",
    "learner.num_steps=4",
    "runtime.overlap=false",
    "logger.tensorboard=false",
    "logger.progress=none",
)
SMOKE_BY_PROGRAM = {
    "muzero-evaluate": ("games=2", "simulations=2", "evaluation.max_episode_steps=50"),
    "muzero-play": ("simulations=2", "port=0"),
    "muzero-solve": ("seconds=1",),
}
REDUCED = {
    "learner.compile": "false",  # takes minutes, and has its own tests
    "learner.replicas": "2",
    "runtime.num_workers": "2",
    "processes": "2",
    "checkpoints": "2",
}
"""Values that replace those of a command, where it has the setting."""
EXTERNAL = re.compile(r"hf://|runtime\.address=|host=|wandb|=cuda")
"""Commands that need a service, a cluster or a GPU. They are parsed in the quick suite."""
CONTEXT = {
    "docs/systems.md": """
import threading
from muzero.config.compose import compose
from muzero.inference import InferenceServer, RemoteModel, RingTransport
from muzero.runtime.assembly.components import Builder
network = Builder.of(compose()).network()
""",
}
"""Code that a page's snippets assume. It runs before each of them."""

Runs = Callable[..., Path]


def override(arguments: list[str], settings: tuple[str, ...]) -> list[str]:
    """Appends settings, removing earlier values of the same names."""
    names = {setting.partition("=")[0] for setting in settings}
    return [each for each in arguments if each.partition("=")[0] not in names] + list(settings)


def smoke_training(arguments: list[str]) -> list[str]:
    if any(each.startswith("resume=") for each in arguments):
        return override(arguments, ("learner.num_steps=8",))  # groups cannot change on resume
    return override(arguments, SMOKE)


def smoke_command(line: str) -> str:
    """Returns the command at smoke size. Commands that differ only in size become equal."""
    program, *arguments = shlex.split(line)
    if "--help" in arguments:
        return line
    for name, value in REDUCED.items():
        arguments = [re.sub(rf"^{name}=.*", f"{name}={value}", each) for each in arguments]
    if program == "muzero-train":
        same = r"seed=\d+|runtime\.minutes=.*|learner\.compile=false"
        arguments = smoke_training([each for each in arguments if not re.fullmatch(same, each)])
    elif "show=model" in arguments:
        arguments = override(arguments, ("games=2", "steps=20"))
    elif any(each.startswith("positions=") for each in arguments):
        arguments = override(arguments, ("simulations=2",))
    elif program == "muzero-play" and any(each.startswith("seconds=") for each in arguments):
        arguments = override(arguments, ("seconds=0.05", "port=0"))  # it excludes `simulations`
    else:
        arguments = override(arguments, SMOKE_BY_PROGRAM.get(program, ()))
    # Hydra does not accept options between overrides.
    options = [each for each in arguments if each in ("-m", "--multirun")]
    return " ".join([program, *options, *(each for each in arguments if each not in options)])


def definitions(page: str) -> str:
    """Returns a page's imports, classes and functions, without its other code."""
    code = ast.parse("\n".join(code_blocks(DOCS / page, "python")))
    kinds = (ast.Import, ast.ImportFrom, ast.ClassDef, ast.FunctionDef)
    return "\n".join(ast.unparse(node) for node in code.body if isinstance(node, kinds))


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> Runs:
    """Trains a smoke run once for each combination of settings."""

    @functools.cache
    def trained(*settings: str) -> Path:
        folder = tmp_path_factory.mktemp("trained")
        type_command("muzero-train", *settings, *SMOKE, "run_dir=run", folder=folder)
        return folder / "run"

    return trained


@pytest.fixture
def workspace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A working directory with the files that the manual asks its reader to write."""
    key = 'gymnasium.register("Key-v0", "small_games:Key", max_episode_steps=50)'
    camera = 'gymnasium.register("Camera-v0", "small_games:Rain")'
    games = (ROOT / "scripts/suite/small_games.py").read_text(encoding="utf-8")
    files = {
        "my_games.py": f"import gymnasium\n{key}\n{camera}",
        "pawns.py": code_blocks(DOCS / "own_board_game.md", "python")[0],
        "small_games.py": games.partition("\nregister(")[0],
        "my_nets.py": definitions("extending.md"),
        "my_conf/experiment/mine.yaml": "learner:\n  learning_rate: 1e-3\n",
        "games.txt": "4453\n1212121\n",
        "a.txt": "44444 -1\n",
        "b.txt": "44444 -1\n",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield tmp_path
    for name in ("Key-v0", "Camera-v0", "Pawns-v0", "Ice-v0"):
        gymnasium.registry.pop(name, None)
    for name in ("my_games", "small_games", "my_nets", "pawns"):
        sys.modules.pop(name, None)


def provide_run(name: str, runs: Runs, use: str) -> None:
    """Creates the run that the command or code `use` refers to.

    It is a routing problem if `use` needs one. Otherwise its game is in its path, or Connect Four.
    """
    path = Path("runs/connect_four/newest" if name == "latest" else name)
    if name.startswith("builtin:") or path.exists():
        return
    game = path.parts[1] if len(path.parts) > 2 and path.parts[1] != "sweeps" else "connect_four"
    if re.search(r"muzero[.-]solve|num_cities", use):
        source = runs("env=gym", "env.id=muzero.envs.problems:muzero/Tour-v0")
    elif game in ("pong", "breakout"):
        source = runs("experiment=pong", f"env.game={game}")
    else:
        source = runs(f"env={game}")
    shutil.copytree(source, path)


@pytest.fixture
def one_request(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Makes the web UI serve one request for its page and stop. Collects the statuses."""
    statuses: list[int] = []
    serve = PlayServer.serve_forever

    def serve_once(server: PlayServer) -> None:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(serve, server)
            try:
                direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                with direct.open(server.url, timeout=60) as response:
                    statuses.append(response.status)
            finally:
                server.shutdown()

    monkeypatch.setattr(PlayServer, "serve_forever", serve_once)
    return statuses


@pytest.mark.parametrize("line", sorted({*map(smoke_command, commands(runnable=True))}), ids=str)
def test_command_runs(line: str, workspace: Path, runs: Runs, one_request: list[int]) -> None:
    if EXTERNAL.search(line):
        pytest.skip("needs a service, a cluster or a GPU")
    program, *arguments = shlex.split(line)
    for argument in arguments:
        name, _, value = argument.partition("=")
        if name in ("run", "runs", "resume", "init_from"):
            for run in value.strip("[]").split(","):
                provide_run(run, runs, line)
    printed = type_command(program, *arguments, folder=workspace)
    assert printed.all.strip()
    if "web=true" in arguments:
        assert one_request == [200]
    only_prints = {"--help", "--cfg", "--info", "--dry-run"} & set(arguments)
    if program == "muzero-train" and not only_prints:
        assert list(workspace.rglob("checkpoints/step_*/MANIFEST.json"))


@pytest.mark.parametrize(
    "page",
    [str(page.relative_to(ROOT)) for page in PAGES if code_blocks(page, "python", runnable=True)],
)
def test_snippets_run(
    page: str, workspace: Path, runs: Runs, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The snippets of a page run in order and share their variables."""
    train = muzero.train
    monkeypatch.setattr(
        muzero, "train", lambda *settings, **more: train(*smoke_training([*settings]), **more)
    )
    snippets = code_blocks(ROOT / page, "python", runnable=True)
    code = "\n".join(snippets)
    for name in re.findall(r'(?:Run|load_agent)\("(latest|RUN|runs/[^"]+)"', code):
        provide_run(name, runs, code)
    names: dict = {"__name__": "page"}
    if "TicTacToe" in code + CONTEXT.get(page, ""):  # used before search.md defines it
        blocks = code_blocks(DOCS / "search.md", "python")
        exec(next(block for block in blocks if "class TicTacToe" in block), names)
    try:
        for snippet in snippets:
            exec(CONTEXT.get(page, ""), names)
            exec(compile(snippet, page, "exec"), names)
    finally:
        if "server" in names:
            names["server"].stop()

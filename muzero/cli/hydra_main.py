"""The Hydra command line of `muzero-train`, with error reporting and support for `resume=`."""

import logging
import shlex
import sys
import textwrap
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from itertools import zip_longest
from pathlib import Path
from tempfile import TemporaryDirectory

import hydra
from hydra._internal import utils as hydra_utils
from hydra._internal.config_loader_impl import ConfigLoaderImpl
from hydra.core.hydra_config import HydraConfig
from hydra.types import RunMode
from hydra.utils import execution_whitelist
from omegaconf import DictConfig, OmegaConf

from muzero.cli.command import fail, reporting_errors, shows_traceback
from muzero.cli.sweep import Sweep
from muzero.config.checks.effect import warnings
from muzero.config.compose import Composer
from muzero.config.networks import CustomNetworkConfig, MLPConfig
from muzero.config.overrides import (
    check_backbone,
    check_overrides,
    for_any_backbone,
    for_hydra,
    missing_settings,
    options_first,
    with_recipe,
)
from muzero.config.schema import Config
from muzero.config.sources import recipe_sources
from muzero.config.store import (
    config_dir,
    load_config,
    parse_override,
    plain_settings,
    save_config,
)
from muzero.config.validate import check
from muzero.host.closed_output import ignoring_closed_output
from muzero.host.durable import DISK_FULL
from muzero.host.interrupt import INTERRUPTED, plain_interrupt
from muzero.host.literal import quote
from muzero.host.log_file import LogFile, write_traceback
from muzero.storage.first_start import FirstStart, check_writable
from muzero.storage.lock import RunLock
from muzero.storage.runs import run_exists, run_folder

logger = logging.getLogger(__name__)

_SHOWING = ("--cfg", "-c", "--package", "-p")
_LOGGING_TARGETS = ["muzero.metrics.progress.rich_handler", "muzero.host.log_file.LogFile"]
"""What conf/hydra/job_logging may make Hydra call, besides the standard library's handlers."""
_NO_ARGUMENTS = """\
No arguments given; training tic-tac-toe (muzero-train experiment=tictactoe). See also:
  muzero-train experiment=cartpole                     another recipe
  muzero-train env=gym env.id=my_games:MyGame-v0       a custom environment
  muzero-play run=builtin:connect_four web=true        play against an agent
  muzero-train --help                                  all choices"""


def hydra_main(
    task: Callable[[Config], float | None],
    arguments: Sequence[str] | None = None,
    complete: Callable[[Config], Config] = lambda config: config,
    adapt: Callable[[Composer], Config] = lambda composer: composer.config({}),
    *,
    is_preview: bool = False,
) -> None:
    """Runs `task` with the config from the command line; sweeps optimize the number it returns.

    A new run's config comes from `adapt`. It is validated, passed through `complete` and saved
    before `task` starts. With `resume=<run directory>`, the saved config is loaded and the other
    overrides are applied to it; `config.resume` is then the directory.

    A ValueError means invalid input: its message is printed and the exit status is 2
    (`HYDRA_FULL_ERROR=1` shows the traceback). In a multirun, the remaining runs continue after a
    failure.

    With `is_preview`, no run directory is created or locked, and only warnings are logged. `--cfg
    job` is a preview that prints the config instead of running `task`.
    """
    given = list(sys.argv[1:] if arguments is None else arguments)
    shows = _option(given, "--cfg", "-c")
    if shows == "job":
        task, is_preview = partial(_show, package=_option(given, "--package", "-p")), True
    elif shows == "all":
        print("# A run changes some of these settings; --cfg job prints those that it uses.")
    elif not given and not is_preview:
        print(_NO_ARGUMENTS, flush=True)

    prepared, sweep = _prepared(given, writes=not is_preview), Sweep()
    changes: list[str] = []
    if (resumed := _resumed_run(prepared)) is not None:
        # Hydra would check these against the default config, whose sections may have other kinds.
        changes = [each for each in given if _is_override(each) and not each.startswith("resume=")]
        prepared = [
            each for each in prepared if each.startswith("resume=") or not _is_override(each)
        ]
        if is_preview:
            with reporting_errors():
                task(replace(load_config(resumed, changes), resume=str(resumed)))
            return

    def new_config(composed: DictConfig, overrides: list[str]) -> Config:
        config = adapt(Composer(overrides, composed))
        check_backbone(config, overrides)
        check(config)
        sweep.check_objective(config)
        return complete(config)

    def preview(composed: DictConfig) -> None:
        overrides = list(HydraConfig.get().overrides.task)
        try:
            with plain_interrupt():
                config = new_config(composed, overrides)
                for warning in warnings(config, overrides=overrides):
                    logger.warning(warning)
                task(config)
        except ValueError as error:
            if shows_traceback(error):
                raise
            if shows != "job":
                fail(str(error))
            note = f"These are not the settings of a run, which cannot start:\n{error}"
            with ignoring_closed_output():
                print(textwrap.indent(note, "# ", lambda line: True))
            _show(composed, package=_option(given, "--package", "-p"))

    def run(composed: DictConfig) -> float | None:
        if is_preview:
            preview(composed)
            return None
        job = partial(_run, task, composed, new_config, changes)
        # The whitelist is for the trainer's config, not for a user's own calls of `instantiate`.
        with execution_whitelist(None, reset=True):
            return sweep.run(job) if is_sweep() else job()

    program, previous = sys.argv[0], sys.argv
    try:
        context = _previewing(prepared) if is_preview else nullcontext(prepared)
        with recipe_sources(), _interruptible_composition(), context as own:
            sys.argv = [program, *own]
            hydra.main(config_dir(), "config", execution_whitelist=_LOGGING_TARGETS)(run)()
    except BaseException:
        sweep.abort()
        raise
    finally:
        sys.argv = previous
    sweep.finish()


@contextmanager
def _interruptible_composition() -> Iterator[None]:
    """Keeps Hydra from printing the errors that Ctrl-C causes in the middle of a composition."""
    original, report = ConfigLoaderImpl._load_configuration, hydra_utils.run_and_report
    # Hydra also reads config files before it composes, while it parses the overrides.
    hydra_utils.run_and_report = lambda func: report(plain_interrupt()(func))
    ConfigLoaderImpl._load_configuration = plain_interrupt()(original)  # type: ignore[method-assign]
    try:
        yield
    finally:
        ConfigLoaderImpl._load_configuration = original  # type: ignore[method-assign]
        hydra_utils.run_and_report = report


@contextmanager
def _previewing(arguments: Sequence[str]) -> Iterator[list[str]]:
    """Yields arguments with which Hydra runs the job, but leaves no directory and no log."""
    if {"-m", "--multirun"} & set(arguments):
        fail("--dry-run and --cfg job show one run; leave out -m, and give each setting one value")
    kept, remaining = [], iter(arguments)
    for argument in remaining:
        if argument in _SHOWING:
            next(remaining, None)
        elif argument.partition("=")[0] not in (*_SHOWING, "--resolve"):
            kept.append(argument)
    with TemporaryDirectory() as folder:
        quiet = "hydra/job_logging=none", "hydra/hydra_logging=none"
        yield [*kept, f"hydra.run.dir={quote(folder)}", *quiet]


def _option(arguments: Sequence[str], *names: str) -> str | None:
    """Returns the value of an option that is given as `--name value` or `--name=value`."""
    for argument, following in zip_longest(arguments, arguments[1:]):
        name, equals, value = argument.partition("=")
        if name in names:
            return value if equals else following
    return None


def _show(config: Config | DictConfig, package: str | None) -> None:
    """Prints the settings, or one section of them."""
    settings = OmegaConf.create(plain_settings(config)) if isinstance(config, Config) else config
    if package not in (None, "_global_"):
        settings = OmegaConf.select(settings, package)
        if not OmegaConf.is_config(settings):
            fail(f"--package {package}: the config has no such section")
    with ignoring_closed_output():
        print(OmegaConf.to_yaml(settings), end="")


def _prepared(arguments: Sequence[str], *, writes: bool) -> list[str]:
    try:
        return prepare_arguments(options_first(with_recipe(arguments)), writes=writes)
    except ValueError as error:
        fail(str(error))


def prepare_arguments(arguments: Sequence[str], *, writes: bool = True) -> list[str]:
    """Returns the arguments for Hydra, checked as far as is possible before composition.

    Keys of a free-form setting (`env.parameters.board_size=5`) need no `+`, and `run_dir=` sets
    Hydra's output directory.

    Raises:
        ValueError: A setting is unknown, or `resume=` is invalid.
    """
    if any(argument.startswith("--experimental-rerun") for argument in arguments):
        raise ValueError("--experimental-rerun would load a pickle; use resume=<run directory>")
    arguments = check_overrides(arguments, is_run=run_exists)
    run_dir = _resumed_run(arguments)
    if run_dir is not None:
        if {"-m", "--multirun"} & set(arguments):
            raise ValueError("resume= continues one run and cannot be part of a sweep")
        if any(argument.startswith("run_dir=") for argument in arguments):
            raise ValueError("resume= continues in the run's own directory; omit run_dir=")
        load_config(run_dir, [argument for argument in arguments if _is_override(argument)])
        arguments = [
            f"resume={quote(str(run_dir))}" if argument.startswith("resume=") else argument
            for argument in arguments
        ]
    elif writes and not any(each.startswith("--") for each in arguments):  # those train nothing
        named = [argument for argument in arguments if argument.startswith("run_dir=")]
        check_writable(Path(str(parse_override(named[-1]).value()) if named else "runs"))
    translated = list(map(for_hydra, arguments))
    # Until the task has chosen its network, the backbone is an MLP.
    keys = [each.partition("=")[0] for each in translated]
    later = [] if "network" in keys else missing_settings(Config(network=MLPConfig()), keys)
    if "network=custom" in translated:  # with a `LayoutNetwork`, the task still chooses it
        later = missing_settings(Config(network=CustomNetworkConfig()), keys)
    return [for_any_backbone(x) if x.partition("=")[0] in later else x for x in translated]


def is_sweep() -> bool:
    """Returns whether this run is part of a multirun (`-m`)."""
    return HydraConfig.initialized() and HydraConfig.get().mode == RunMode.MULTIRUN


def _run(
    task: Callable[[Config], float | None],
    composed: DictConfig,
    new_config: Callable[[DictConfig, list[str]], Config],
    changes: list[str],
) -> float | None:
    """Runs one Hydra job; `changes` are the overrides of a resumed run."""
    job = HydraConfig.get()
    run_dir, overrides = Path(job.runtime.output_dir), [*job.overrides.task, *changes]
    is_named = any(override.startswith("hydra.run.dir=") for override in job.overrides.hydra)
    start = None if composed.resume else FirstStart(run_dir, is_named=is_named)
    has_started = False
    try:
        with plain_interrupt(), RunLock(run_dir):
            config = _config_of(composed, run_dir, overrides, start, new_config)
            for warning in warnings(config, overrides=overrides):
                logger.warning(warning)
            has_started = True
            return task(config)
    except (Exception, KeyboardInterrupt) as error:
        has_log = has_started and (start is None or start.has_begun)
        if start is not None:
            start.roll_back()
        if not has_log:  # the log file is gone, but libraries may still log at exit
            root = logging.getLogger()
            for handler in root.handlers:
                if isinstance(handler, LogFile):
                    handler.close()
            root.handlers.clear()
        if isinstance(error, KeyboardInterrupt):
            fail(str(error) or "stopped", INTERRUPTED)
        if isinstance(error, OSError) and error.errno in DISK_FULL:
            fail(
                f"{run_dir} cannot be written to: {error.strerror}; free some space, or use "
                "another disk with run_dir=...",
                1,
            )
        if not isinstance(error, ValueError) or shows_traceback(error):
            raise
        if has_log:
            fail(f"{error}\n({write_traceback(error)})")
        fail(f"{error}\n(HYDRA_FULL_ERROR=1 shows the traceback)" if has_started else str(error))


def _config_of(
    composed: DictConfig,
    run_dir: Path,
    overrides: list[str],
    start: FirstStart | None,
    new_config: Callable[[DictConfig, list[str]], Config],
) -> Config:
    """Loads the config of a resumed run, or completes and saves that of a new run."""
    if start is None:
        config = load_config(run_dir, overrides)
        config.resume = str(run_dir)
        check(config)
        return config
    config = new_config(composed, overrides)
    start.clear()
    save_config(config, run_dir, header=shlex.join(["muzero-train", *overrides]))
    return config


def _is_override(argument: str) -> bool:
    return "=" in argument and not argument.startswith("-")


def _resumed_run(arguments: Sequence[str]) -> Path | None:
    """Returns the directory that `resume=` names, or None. Raises ValueError if it is invalid."""
    for argument in arguments:
        if argument.startswith("resume="):
            value = parse_override(argument).value()
            if value == "":
                raise ValueError(
                    "resume= names no run: give its directory, or omit resume= to start a new run"
                )
            return None if value is None else run_folder(str(value))
    return None

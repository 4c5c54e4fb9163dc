"""`muzero-export`: saves a trained agent as a small directory to keep, share and play against."""

import json
from dataclasses import dataclass

from muzero.cli.command import REQUIRED, run_command
from muzero.host.literal import command_line


@dataclass(kw_only=True, slots=True)
class ExportArguments:
    """Copy a run's agent to a new directory, without the data that only training needs."""

    run: str = REQUIRED
    """Run directory, or `latest`."""
    to: str | None = None
    """Directory to create; required unless `format=onnx`, which by default writes to `onnx/` in the
    run directory.
    """
    format: str = "agent"
    """`agent`: the config, the acting weights and a model card, which the other commands accept as
    a run. `onnx`: models that run without PyTorch, and their description (extra `onnx`).
    """
    licence: str = "apache-2.0"
    """Licence to state in the model card, as a Hugging Face Hub identifier."""
    checkpoint: str = "auto"
    """`newest`, `best` (by the evaluations during training), or `auto`: the newest, unless the
    best outplayed it at the end of training.
    """
    step: int | None = None
    """Learner step of the checkpoint; null uses `checkpoint`."""


def main() -> None:
    """Entry point of the command."""
    run_command(export, ExportArguments, program="muzero-export")


def export(arguments: ExportArguments, overrides: list[str]) -> None:
    """Writes the directory. The last output line is JSON with its path and size."""
    # Torch is too slow to import for `--help`.
    from muzero.config.store import load_config
    from muzero.deploy.export import export_agent
    from muzero.host.durable import digest_of
    from muzero.report.agent_card import CARD

    exported = export_agent(
        arguments.run,
        arguments.to,
        format=arguments.format,
        checkpoint=arguments.checkpoint,
        step=arguments.step,
        licence=arguments.licence,
        overrides=overrides,
    )
    run_dir, folder, step = exported.source, exported.folder, exported.learner_step
    final = {
        "run": str(run_dir),
        "folder": str(folder),
        "learner_step": step,
        "bytes": sum(each.stat().st_size for each in folder.rglob("*") if each.is_file()),
    }
    if arguments.format == "onnx":
        print(f"wrote {folder}: the ONNX models of learner step {step}, described in agent.json")
        print("policy.onnx takes the environment's observations and returns its actions.")
        if load_config(run_dir).search.dynamics == "rules":
            print(
                "This agent searches with the game's rules (search.dynamics=rules). To play as it "
                "does, apply initial_inference to the positions of your own simulator."
            )
    else:
        print(f"wrote {folder}: the agent of learner step {step}")
        print(f"its card:  {folder / CARD}, which names the licence {arguments.licence}")
        print("evaluate: ", command_line("muzero-evaluate", run=folder))
        (weights,) = folder.glob("checkpoints/*/acting.safetensors")
        final["weights_sha256"] = digest_of(weights).sha256
    print(json.dumps(final))


if __name__ == "__main__":
    main()

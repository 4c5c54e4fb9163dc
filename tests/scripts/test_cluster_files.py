"""Checks of the cluster launch examples that do not need a cluster."""

import json
import os
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from muzero.config.compose import compose

CLUSTER = Path(__file__).parents[2] / "scripts" / "cluster"


def load(name: str) -> dict[str, Any]:
    return yaml.safe_load((CLUSTER / name).read_text())


def settings_of(command: str) -> list[str]:
    """Returns the muzero-train overrides in a command line."""
    words = shlex.split(command)
    return words[words.index("muzero-train") + 1 :]


def test_ray_up_example_matches_rays_schema() -> None:
    jsonschema = pytest.importorskip("jsonschema")
    util = pytest.importorskip("ray.autoscaler._private.util")
    config = load("ray_up.yaml")
    schema = json.loads((Path(util.ray.autoscaler.__file__).parent / "ray-schema.json").read_text())
    jsonschema.validate(config, schema)
    with pytest.raises(jsonschema.ValidationError):
        jsonschema.validate(config | {"worker_ips": []}, schema)
    prepared = util.prepare_config(config)  # as `ray up` does for the local provider
    util.validate_config(prepared)
    (node_type,) = prepared["available_node_types"].values()
    assert node_type["max_workers"] == node_type["min_workers"] == 2


def test_ray_accepts_the_start_commands_and_workers_join_the_heads_port() -> None:
    start = pytest.importorskip("ray.scripts.scripts").start
    config = load("ray_up.yaml")

    def parsed(role: str) -> dict[str, Any]:
        (text,) = [text for text in config[f"{role}_start_ray_commands"] if "ray start" in text]
        subprocess.run(["bash", "-n", "-c", text], check=True)
        assert "\n" not in text.strip()  # a line break would end the command
        return start.make_context("start", shlex.split(text.partition("ray start")[2])).params

    head, worker = parsed("head"), parsed("worker")
    assert head["head"] and head["autoscaling_config"] and not worker["head"]
    assert worker["address"] == f"$RAY_HEAD_IP:{head['port']}"
    assert len(config["provider"]["worker_ips"]) == config["max_workers"]


def test_ray_up_and_kuberay_examples_require_a_token() -> None:
    config = load("ray_up.yaml")
    commands = config["head_start_ray_commands"] + config["worker_start_ray_commands"]
    starts = [command for command in commands if "ray start" in command]
    assert len(starts) == 2 and all("RAY_AUTH_MODE=token ray start" in each for each in starts)
    assert "~/.ray/auth_token" in config["file_mounts"]
    assert load("kuberay.yaml")["spec"]["rayClusterSpec"]["authOptions"] == {"mode": "token"}


def fake_commands(folder: Path) -> None:
    """Creates fake SLURM, Ray and trainer commands that record their arguments."""
    scripts = {
        "scontrol": 'printf "node1\\nnode2\\nnode3\\n"',
        "hostname": 'echo "10.0.0.1 fe80::1"',
        "srun": ('echo "srun $*" >> "$CALLS"\nwhile [[ "$1" == --* ]]; do shift; done\nexec "$@"'),
        "ray": (
            'echo "ray $*" >> "$CALLS"\n'
            'if [[ "$*" == *--head* ]]; then\n'
            '  echo "$RAY_USAGE_STATS_REPORT_URL" ~/ray_bootstrap_config.y* > "$CALLS.head"\nfi\n'
            # the head answers once it has been started
            'if [[ "$1" == status ]]; then '
            'until grep -q -- "ray start --head" "$CALLS"; do sleep 0.02; done\n'
            # two more nodes appear in the fourth answer
            'printf "Active:\\n (no active nodes)\\nIdle:\\n 1 node_a\\n"\n'
            'if (($(grep -c "^ray status" "$CALLS") > 3)); then printf " 1 node_%s\\n" b c; fi\n'
            'printf "Pending:\\n 2 nodes\\n"; fi\n'
            'if [[ "$*" == *--block* ]]; then exec sleep 30; fi'
        ),
        "muzero-train": (
            'until grep -q "ray start --address" "$CALLS"; do sleep 0.02; done\n'
            'echo "muzero-train $*" >> "$CALLS"\n'
            'if [[ "$*" == *waits* ]]; then\n'
            '  trap \'echo saved >> "$CALLS"; exit 0\' TERM\n  touch "$CALLS.waits"\n'
            "  while true; do sleep 0.05; done\nfi\n"
            'if [[ "$*" == *fails* ]]; then exit 7; fi'
        ),
    }
    for name, body in scripts.items():
        path = folder / name
        note = 'echo "$RAY_AUTH_MODE $RAY_AUTH_TOKEN" >> "$CALLS.tokens"'
        path.write_text(f"#!/bin/bash\n{note}\n{body}\n")
        path.chmod(0o755)


def start_slurm(folder: Path, *arguments: str) -> subprocess.Popen[str]:
    commands = folder / "commands"
    commands.mkdir()
    fake_commands(commands)
    (folder / ".venv" / "bin").mkdir(parents=True)
    (folder / ".venv" / "bin" / "activate").write_text("")
    environment = os.environ | {
        "PATH": f"{commands}:{os.environ['PATH']}",
        "CALLS": str(folder / "calls"),
        "HOME": str(folder),
        "SLURM_SUBMIT_DIR": str(folder),
        "SLURM_JOB_NODELIST": "node[1-3]",
        "SLURM_JOB_ID": "123456",
        "SLURM_CPUS_PER_TASK": "32",
    }
    return subprocess.Popen(
        ["bash", str(CLUSTER / "slurm.sh"), *arguments],
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def calls_of(folder: Path) -> list[str]:
    return (folder / "calls").read_text().splitlines()


def test_slurm_script_has_valid_syntax_and_directives() -> None:
    subprocess.run(["bash", "-n", str(CLUSTER / "slurm.sh")], check=True)
    assert os.access(CLUSTER / "slurm.sh", os.X_OK)
    directives = [
        line
        for line in (CLUSTER / "slurm.sh").read_text().splitlines()
        if line.startswith("#SBATCH")
    ]
    assert "#SBATCH --ntasks-per-node=1" in directives
    assert "#SBATCH --signal=B:TERM@600" in directives


def test_slurm_script_starts_head_workers_and_trainer(tmp_path: Path) -> None:
    process = start_slurm(tmp_path, "experiment=connect_four", "seed=3")
    output, _ = process.communicate(timeout=20)
    assert process.returncode == 0, output
    calls = calls_of(tmp_path)
    address = f"10.0.0.1:{20_000 + 123_456 % 20_000}"
    (head,) = [call for call in calls if call.startswith("srun") and "--head" in call]
    assert "--nodelist=node1 ray start --head --node-ip-address=10.0.0.1" in head
    (others,) = [call for call in calls if call.startswith("srun") and "--address" in call]
    assert f"--nodes=2 --ntasks=2 --nodelist=node2,node3 ray start --address={address}" in others
    (trainer,) = [call for call in calls if call.startswith("muzero-train")]
    assert trainer == (
        f"muzero-train experiment=connect_four seed=3 runtime=ray runtime.address={address}"
    )
    assert sum(call.startswith("ray status") for call in calls[: calls.index(trainer)]) == 4


def test_slurm_script_does_not_train_on_a_part_of_its_nodes(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("JOIN_SECONDS", "0")
    process = start_slurm(tmp_path, "experiment=hex")
    assert "of 3 nodes have joined" in process.communicate(timeout=20)[0]
    assert process.returncode == 1
    assert not any(call.startswith("muzero-train") for call in calls_of(tmp_path))


def test_slurm_script_gives_all_processes_of_a_job_a_new_secret_token(tmp_path: Path) -> None:
    tokens = []
    for job in (tmp_path / "first", tmp_path / "second"):
        job.mkdir()
        output, _ = start_slurm(job, "experiment=hex").communicate(timeout=20)
        (seen,) = set((job / "calls.tokens").read_text().splitlines())
        mode, token = seen.split()
        assert mode == "token" and len(token) == 64
        assert token not in output + (job / "calls").read_text()
        tokens.append(token)
    assert tokens[0] != tokens[1]


def test_examples_start_heads_that_contact_no_outside_address(tmp_path: Path) -> None:
    """tests/runtime/fleet/test_private_start.py shows that these settings have that effect."""
    start_slurm(tmp_path, "experiment=hex").communicate(timeout=20)
    seen = (tmp_path / "calls.head").read_text().split()
    assert seen == ["off", str(tmp_path / "ray_bootstrap_config.yaml")]
    assert all("--disable-usage-stats" in call for call in calls_of(tmp_path) if "--head" in call)

    words = load("ray_up.yaml")["head_start_ray_commands"][-1].partition(";")[2].split()
    assert "RAY_USAGE_STATS_REPORT_URL=off" in words[: words.index("ray")]
    assert {"--disable-usage-stats", "--autoscaling-config=~/ray_bootstrap_config.yaml"} < {*words}

    head = load("kuberay.yaml")["spec"]["rayClusterSpec"]["headGroupSpec"]
    (container,) = head["template"]["spec"]["containers"]
    assert head["rayStartParams"]["disable-usage-stats"] == "true"
    assert container["command"] == ["touch ~/ray_bootstrap_config.yaml"]
    assert {"name": "RAY_USAGE_STATS_REPORT_URL", "value": "off"} in container["env"]


@pytest.mark.parametrize("delay", [0, 0.3], ids=["slow_trainer", "fast_trainer"])
def test_slurm_script_forwards_signals_and_exit_status(tmp_path: Path, monkeypatch, delay) -> None:
    # With a delay, the trainer has ended before the script returns from its signal handler.
    monkeypatch.setenv("BASH_FUNC_kill%%", f'() {{ builtin kill "$@" && sleep {delay}; }}')
    failing, waiting = tmp_path / "failing", tmp_path / "waiting"
    failing.mkdir(), waiting.mkdir()
    process = start_slurm(failing, "experiment=fails")
    process.communicate(timeout=20)
    assert process.returncode == 7

    process = start_slurm(waiting, "resume=waits")
    while not (waiting / "calls.waits").exists():
        assert process.poll() is None
    process.terminate()
    process.communicate(timeout=20)
    calls = calls_of(waiting)
    assert process.returncode == 0
    assert calls[-1] == "saved"
    (trainer,) = [call for call in calls if call.startswith("muzero-train")]
    assert "runtime=ray" not in trainer and "resume=waits runtime.address=10.0.0.1:" in trainer


def test_slurm_script_requires_arguments(tmp_path: Path) -> None:
    process = start_slurm(tmp_path)
    output, _ = process.communicate(timeout=20)
    assert process.returncode == 2 and "usage: sbatch" in output


def test_kuberay_example_has_the_required_fields() -> None:
    job = load("kuberay.yaml")
    assert (job["apiVersion"], job["kind"]) == ("ray.io/v1", "RayJob")
    cluster = job["spec"]["rayClusterSpec"]
    head, (workers,) = cluster["headGroupSpec"], cluster["workerGroupSpecs"]
    assert workers["minReplicas"] <= workers["replicas"] <= workers["maxReplicas"]
    assert workers["groupName"]
    for group in (head, workers):
        assert all(isinstance(value, str) for value in group["rayStartParams"].values())
        pod = group["template"]["spec"]
        (container,) = pod["containers"]
        assert container["resources"]["limits"] == container["resources"]["requests"]
        assert {"name": "OMP_NUM_THREADS", "value": "1"} in container["env"]
        volumes = {volume["name"] for volume in pod["volumes"]}
        assert {mount["name"] for mount in container["volumeMounts"]} == volumes
        assert "/dev/shm" in {mount["mountPath"] for mount in container["volumeMounts"]}
    images = {g["template"]["spec"]["containers"][0]["image"] for g in (head, workers)}
    assert len(images) == 1


def test_examples_use_valid_settings() -> None:
    text = (CLUSTER / "ray_up.yaml").read_text()
    (line,) = [line for line in text.splitlines() if "ray exec" in line]
    in_ray_up = shlex.split(line.removeprefix("#"))[-1]
    for command in (load("kuberay.yaml")["spec"]["entrypoint"], in_ray_up):
        settings = settings_of(command)
        assert "runtime=ray" in settings and "runtime.address=auto" in settings
        config = compose([each for each in settings if not each.startswith("hydra.")])
        assert config.runtime.kind == "ray"
        assert config.runtime.address == "auto"

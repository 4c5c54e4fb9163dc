"""Computes what the agent and the network of a saved run return for fixed inputs.

Running `python -m tests.promises.outputs DIRECTORY` with a released version writes these outputs,
for all runs in the directory, to `outputs.json`.
"""

import json
import sys
from pathlib import Path

import torch
from safetensors.torch import load_file

import muzero
from muzero.config.store import load_config
from muzero.runtime.assembly.components import Builder


@torch.no_grad()
def outputs(run: Path) -> dict[str, list[float]]:
    """Returns the agent's value, and the network's outputs after each of two moves."""
    agent = muzero.load_agent(run, num_simulations=0)
    found = {"agent_value": [float(agent.choose(*agent.make_env().reset(seed=0)).value)]}
    network = Builder.of(load_config(run)).network().eval()
    network.load_state_dict(load_file(max(run.glob("checkpoints/*/acting.safetensors"))))
    shape = network.spec.observation_shape
    pattern = torch.arange(torch.Size(shape).numel()) % 7 < 2
    latent = network.represent(pattern.view(1, *shape).float())
    for action in (0, 1):
        output = network.recurrent_inference(latent, torch.tensor([action]))
        latent = output.latent
        found |= {
            f"latent_mean_{action}": [latent.mean().item()],
            f"policy_{action}": output.policy_logits[0].tolist(),
            f"value_{action}": output.value_logits[0].softmax(0).tolist(),
            f"reward_{action}": output.reward_logits[0].softmax(0).tolist(),
        }
    return found


if __name__ == "__main__":
    directory = Path(sys.argv[1])
    runs = sorted(path for path in directory.iterdir() if path.is_dir())
    (directory / "outputs.json").write_text(json.dumps({run.name: outputs(run) for run in runs}))

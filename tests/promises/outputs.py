"""Computes what the agent and the network of a saved run return for fixed inputs.

Running `python -m tests.promises.outputs DIRECTORY outputs|decisions` with a released version
writes that function's results, for all runs in the directory, to `outputs.json`.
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


def decisions(run: Path) -> dict[str, list[float]]:
    """Returns the agent's value and policy in the first position, without and with a search.

    The search runs the model, so its results depend on the transition's weights too.
    """
    found = {}
    for num_simulations in (0,) if load_config(run).env.seats else (0, 8):
        agent = muzero.load_agent(run, num_simulations=num_simulations)
        move = agent.choose(*agent.make_env().reset(seed=0))
        # Releases up to b1b35624 returned the root's mean as `move.value`, and recorded that.
        value = float(move.tree.value[0]) if num_simulations else move.value
        found[f"value_{num_simulations}"] = [value]
        found[f"policy_{num_simulations}"] = list(move.policy.values())
    if load_config(run).evaluation.graph_simulations:  # a number of simulations selects the tree
        agent = muzero.load_agent(run)
        move = agent.choose(*agent.make_env().reset(seed=0))
        found["plan"] = [move.value, agent.effort.simulations, *move.visits.values()]
    return found


if __name__ == "__main__":
    directory = Path(sys.argv[1])
    runs = sorted(path for path in directory.iterdir() if path.is_dir())
    compute = {"outputs": outputs, "decisions": decisions}[sys.argv[2]]
    (directory / "outputs.json").write_text(json.dumps({run.name: compute(run) for run in runs}))

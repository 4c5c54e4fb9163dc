"""The policy loss, for discrete, multi-discrete and continuous actions.

Shapes: `A` policy outputs, `T` size of a policy target, `K` sampled actions, `D` action dimensions.
"""

from torch import Tensor

from muzero.envs.actions import ActionSpec
from muzero.learner.losses.cross_entropy import cross_entropy, scaled_sum
from muzero.network.base import MuZeroNetwork
from muzero.network.row_actions import entropy, log_density


def policy_loss(
    network: MuZeroNetwork, policy: Tensor, target: Tensor, scale: Tensor
) -> tuple[Tensor, Tensor]:
    """Computes the cross-entropies of policies `[..., A]` with their targets `[..., T]`.

    With sampled actions, the cross-entropy is `-sum_i w_i ln pi(a_i)` (Hubert et al., 2021, section
    4).

    Returns:
        Their sum weighted by `scale` `[...]`, minus `network.entropy_bonus` times the equally
            weighted entropy, and the detached cross-entropies `[...]`.
    """
    actions = network.spec.actions
    if actions.is_row:
        weights, sampled = split_target(actions, target)
        losses = -(weights * log_density(actions, policy, sampled)).sum(-1)
        total, each = scaled_sum(losses, scale)
    else:
        total, each = cross_entropy(policy, target, scale)
    if network.entropy_bonus > 0.0:
        bonus, _ = scaled_sum(entropy(actions, policy), scale)
        total = total - network.entropy_bonus * bonus
    return total, each


def split_target(actions: ActionSpec, target: Tensor) -> tuple[Tensor, Tensor]:
    """Splits targets `[..., T]` into weights `[..., K]` and actions `[..., K, D]`."""
    (size,) = actions.shape
    num_samples = target.shape[-1] // (1 + size)
    weights, sampled = target.split((num_samples, num_samples * size), -1)
    return weights, sampled.unflatten(-1, (num_samples, size))

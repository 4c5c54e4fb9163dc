"""Settings of the learner: loss, optimiser, schedule."""

from dataclasses import dataclass

from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, FRACTION, POSITIVE, Range, limited, one_of


@dataclass(kw_only=True, slots=True)
class LearnerConfig:
    """The learner: loss, optimiser, schedule."""

    num_steps: int = limited(10_000, AT_LEAST_1)
    """Learner steps of the run."""
    batch_size: int = limited(256, AT_LEAST_1)
    """Samples per step."""
    num_unroll_steps: int = limited(5, AT_LEAST_1)
    """Unrolled steps K of the model."""
    optimizer: str = one_of("adam", "adamw", "sgd", default="adam")
    """`adam`, `adamw` or `sgd` (momentum 0.9)."""
    learning_rate: float = limited(1e-3, POSITIVE)
    """Highest learning rate."""
    schedule: str = one_of("constant", "cosine", "step", default="cosine")
    """`constant`, `cosine` (to `final_learning_rate_fraction`) or `step`."""
    warmup_steps: int = limited(0, AT_LEAST_0)
    """Steps over which the rate rises linearly from 0."""
    final_learning_rate_fraction: float = limited(0.0, FRACTION)
    """Share of the rate that the cosine ends at."""
    decay_steps: int = limited(100_000, AT_LEAST_1)
    """`step` schedule: steps between two decays."""
    decay_rate: float = limited(0.1, Range(0, 1, low_open=True))
    """`step` schedule: factor of each decay."""
    weight_decay: float = limited(1e-4, AT_LEAST_0)
    """L2 weight (decoupled under `adamw`)."""
    max_gradient_norm: float = limited(5.0, AT_LEAST_0)
    """Global norm that gradients are clipped to; 0 turns clipping off."""
    value_loss_weight: float = limited(0.25, AT_LEAST_0)
    """Weight of the value loss."""
    reward_loss_weight: float = limited(1.0, AT_LEAST_0)
    """Weight of the reward loss."""
    policy_loss_weight: float = limited(1.0, AT_LEAST_0)
    """Weight of the policy loss."""
    consistency_loss_weight: float = limited(0.0, AT_LEAST_0)
    """Weight of the SimSiam consistency loss; needs `network.projection_size`."""
    latent_loss_weight: float = limited(0.0, AT_LEAST_0)
    """Weight of the latent prediction loss (TD-MPC2): the squared distance between each unrolled latent state and the encoding of the real observation, relative to the variance of those encodings."""
    next_observations: bool = False
    """Put the observations of the unrolled steps into each batch, for a custom auxiliary loss. The built-in losses that need them do not need this setting."""
    action_gradient_weight: float = limited(0.0, AT_LEAST_0)
    """Continuous actions: weight of a second policy loss, which follows the gradient of the target network's one-step Q-value with respect to the action, with `network.entropy_bonus`."""
    contrastive_loss_weight: float = limited(0.0, AT_LEAST_0)
    """Weight of CURL's loss: two changed views of a picture have to find each other in the batch; needs `max_shift`, `average_decay` and `network.projection_size`."""
    max_shift: int = limited(0, AT_LEAST_0)
    """Pictures are trained on shifted at random by up to so many pixels each way, a stack of frames as one (EfficientZero: 4); 0 is off, and right for boards."""
    intensity_noise: float = limited(0.0, Range(0, 0.5, high_open=True))
    """Pictures are trained on multiplied by 1 plus a normal number of this deviation (EfficientZero: 0.05); 0 is off."""
    turn_loss_weight: float = limited(1.0, AT_LEAST_0)
    """Weight of the turn head's loss, where there is one."""
    afterstate_value_loss_weight: float = limited(0.25, AT_LEAST_0)
    """With `network.num_chance_codes`: weight of the loss of afterstates' values."""
    chance_loss_weight: float = limited(1.0, AT_LEAST_0)
    """With `network.num_chance_codes`: weight of the cross-entropy between the chance distribution sigma and the code that came."""
    commitment_loss_weight: float = limited(0.25, AT_LEAST_0)
    """With `network.num_chance_codes`: weight beta of the squared distance between the encoder's embedding and its code."""
    target_network_interval: int = limited(100, AT_LEAST_1)
    """Steps between two copies of the weights into the target network, where one is used."""
    average_decay: float = limited(0.0, Range(0, 1, high_open=True))
    """Exponential average of the weights that self-play, reanalyze and evaluation use; 0 uses the newest."""
    bfloat16: bool | None = False
    """Compute the networks in bfloat16 (softmax, losses and weights stay float32); null does where that is faster (residual networks on processors with AVX512_BF16; CUDA from Ampere on)."""
    backend: str = one_of("auto", "torch", default="auto")
    """`auto` uses fused forward and backward kernels on a CPU; `torch` uses only PyTorch modules and autograd, to check a suspicious result."""
    compile: bool = False
    """Compile the learner's networks with torch.compile."""
    replicas: int = limited(1, AT_LEAST_1)
    """Learners that train beside each other, on a GPU each or on the CPU: processes of this machine, or with `runtime.address` actors on a cluster's nodes; 1 is a single learner."""
    sync: str = one_of("allreduce", "gossip", "async", default="allreduce")
    """How `replicas` stay together: `allreduce` shares each batch out and makes one update of all gradients, as one learner would; with `gossip` (GALA) each has weights of its own and averages them with a peer's; with `async` (A3C) gradients are applied as they come."""
    max_gradient_lag: int = limited(16, AT_LEAST_0)
    """With `sync=async`: gradients computed with weights that are more learner steps old are dropped."""
    max_nonfinite_steps: int = limited(5, AT_LEAST_1)
    """Steps in a row with a NaN or infinite loss or gradient (each skipped) after which the run stops."""

    @property
    def uses_next_observation(self) -> bool:
        """Whether a loss compares unrolled latent states with the observations that followed."""
        is_builtin = self.consistency_loss_weight > 0.0 or self.latent_loss_weight > 0.0
        return self.next_observations or is_builtin

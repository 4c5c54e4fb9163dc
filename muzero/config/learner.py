"""Settings of the learner."""

from dataclasses import dataclass

from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, FRACTION, POSITIVE, Range, limited, one_of


@dataclass(kw_only=True, slots=True)
class LearnerConfig:
    """The learner: losses, optimizer and learning rate schedule."""

    num_steps: int = limited(10_000, AT_LEAST_1)
    """Total number of learner steps (gradient updates)."""
    batch_size: int = limited(256, AT_LEAST_1)
    """Samples per learner step."""
    num_unroll_steps: int = limited(5, AT_LEAST_1)
    """Number of steps K that the model is unrolled for."""
    unroll_fraction: float = limited(1.0, Range(0, 1, low_open=True))
    """For two players with `network.transition=changes`: the fraction of each batch that is
    unrolled. The other samples train only the prediction, which is all that a search with the rules
    uses.
    """
    optimizer: str = one_of("adam", "adamw", "sgd", "muon", default="adam")
    """`adam`, `adamw`, `sgd` (momentum 0.9) or `muon` (for the weights that decay; AdamW for the
    others).
    """
    learning_rate: float = limited(1e-3, POSITIVE)
    """Peak learning rate."""
    schedule: str = one_of("constant", "cosine", "step", default="cosine")
    """`constant`, `cosine` (to `final_learning_rate_fraction`) or `step`."""
    warmup_steps: int = limited(0, AT_LEAST_0)
    """Steps over which the learning rate rises linearly from 0."""
    final_learning_rate_fraction: float = limited(0.0, FRACTION)
    """`cosine` schedule: final learning rate, as a fraction of the peak."""
    decay_steps: int = limited(100_000, AT_LEAST_1)
    """`step` schedule: steps between two decays."""
    decay_rate: float = limited(0.1, Range(0, 1, low_open=True))
    """`step` schedule: factor of each decay."""
    weight_decay: float = limited(1e-4, AT_LEAST_0)
    """L2 regularization coefficient (decoupled weight decay with `adamw`)."""
    max_gradient_norm: float = limited(5.0, AT_LEAST_0)
    """Global norm that gradients are clipped to; 0 turns clipping off."""
    value_loss: str = one_of("cross_entropy", "squared_error", default="cross_entropy")
    """Loss of the values: `cross_entropy` with a two-hot target (MuZero), or the
    `squared_error` of the predicted mean, relative to the variance of the value targets.
    """
    allow_clamping: bool = False
    """Continue with a warning if value or reward targets keep lying outside their supports.
    Otherwise the run stops, since the agent cannot tell such outcomes apart.
    """
    value_loss_weight: float = limited(0.25, AT_LEAST_0)
    """Weight of the value loss."""
    reward_loss_weight: float = limited(1.0, AT_LEAST_0)
    """Weight of the reward loss."""
    policy_loss_weight: float = limited(1.0, AT_LEAST_0)
    """Weight of the policy loss."""
    root_loss_weight: float = limited(1.0, POSITIVE)
    """Weight of the root step in all losses; each of the K unrolled steps has 1/K. MuZero uses 1,
    EfficientZero 1/K.
    """
    consistency_loss_weight: float = limited(0.0, AT_LEAST_0)
    """Weight of the SimSiam consistency loss; needs `network.projection_size`."""
    latent_loss_weight: float = limited(0.0, AT_LEAST_0)
    """Weight of the latent prediction loss (TD-MPC2): the squared distance between each unrolled
    latent state and the encoding of the real observation, relative to the variance of those
    encodings.
    """
    legal_loss_weight: float = limited(4.0, AT_LEAST_0)
    """With `network.transition=changes` and two players: weight of the loss on legal moves, which
    is a mean over all actions.
    """
    decay_transition: bool = False
    """With `network.transition=changes` and two players: treat the transition's linear layers like
    the other matrices, which get weight decay and Muon. Otherwise Adam trains them without decay.
    """
    ownership_loss_weight: float = limited(1.5, AT_LEAST_0)
    """With `env.ownership`: weight of the loss on the final ownership and score."""
    next_observations: bool = False
    """Put the observations of the unrolled steps into each batch, for a custom auxiliary loss. The
    built-in losses that need them do not need this setting.
    """
    num_future_moves: int = limited(0, AT_LEAST_0)
    """Put the actions and search policies of this many [moves from each sample
    on](extending.md#add-a-loss) into the batches, for a custom auxiliary loss. It needs discrete
    actions, and does not lengthen the unroll.
    """
    action_gradient_weight: float = limited(0.0, AT_LEAST_0)
    """Continuous actions: weight of a second policy loss, which follows the gradient of the target
    network's one-step Q-value with respect to the action, with `network.entropy_bonus`.
    """
    end_priority: float = limited(0.0, AT_LEAST_0)
    """For one player with `algorithm=muzero`: added to the replay priority of a step that ends its
    episode, so that the model does not forget a rare goal. It is divided by the square of the
    number of such steps in the batch.
    """
    imagination_weight: float = limited(1.0, AT_LEAST_0)
    """With `network.action_values`: weight of the model's [imagined
    transitions](methods.md#action-values) relative to real ones, if the model is fully trusted.
    0 trains no model, which leaves a model-free agent. On [grids](methods.md#trust), it multiplies
    the model's trust.
    """
    imagination_interval: int = limited(1, AT_LEAST_1)
    """With `network.action_values`: while the model's trust is at most 0.5, only one in this many
    learner steps trains the model, adds imagined transitions and updates the running statistics.
    The others take half the time on a CPU. Above 1, it rules out a CUDA graph.
    """
    reweights_imagination: bool = False
    """With `network.action_values` and prioritized replay: apply the importance weights to imagined
    transitions and to the measurement of the model's trust too. Otherwise both favor the model.
    """
    clipped_double_q: bool | None = True
    """With `network.action_values` and continuous actions: returns bootstrap from the lower of the
    two critics instead of their mean. With null, a new run does so if random episodes terminate.
    """
    greedy_returns: bool = False
    """With `network.action_values` and discrete actions: a return stops before an action that the
    target network now values clearly below the best one, as in Watkins's Q(λ).
    """
    huber_threshold: float | None = limited(None, POSITIVE)
    """With `network.action_values`: error above which the critics' loss is linear, in standard
    deviations of the returns; null keeps it quadratic. Use it with a priority exponent of 1 and no
    importance weights. Otherwise the critics are biased toward the median return.
    """
    novelty_bonus: float = limited(1.0, AT_LEAST_0)
    """With `network.action_values`: initial [bonus for unusual
    states](methods.md#action-values), in standard deviations of the returns. 0 disables it.
    """
    policy_temperature: float = limited(0.15, POSITIVE)
    """With `env.seats`: initial weight of the [entropy bonus](methods.md#seats), in units of the
    values' error. It falls during the run. Higher values converge faster, to a more random policy.
    """
    contrastive_loss_weight: float = limited(0.0, AT_LEAST_0)
    """Weight of CURL's contrastive loss, which matches two augmented views of each image within the
    batch. Requires `max_shift`, `average_decay` and `network.projection_size`.
    """
    max_shift: int = limited(0, AT_LEAST_0)
    """Random shift augmentation: maximum shift in pixels in each direction, the same for all frames
    of a stack (EfficientZero uses 4). 0 disables it, as board games require.
    """
    intensity_noise: float = limited(0.0, Range(0, 0.5, high_open=True))
    """Intensity augmentation: images are multiplied by 1 plus Gaussian noise with this standard
    deviation (EfficientZero uses 0.05). 0 disables it.
    """
    turn_loss_weight: float = limited(1.0, AT_LEAST_0)
    """Weight of the turn head's loss, if the network has one."""
    afterstate_value_loss_weight: float = limited(0.25, AT_LEAST_0)
    """With `network.num_chance_codes`: weight of the afterstate value loss."""
    chance_loss_weight: float = limited(1.0, AT_LEAST_0)
    """With `network.num_chance_codes`: weight of the cross-entropy between the chance distribution
    sigma and the observed code.
    """
    commitment_loss_weight: float = limited(0.25, AT_LEAST_0)
    """With `network.num_chance_codes`: weight beta of the squared distance between the encoder's
    embedding and its code.
    """
    target_network_interval: int = limited(100, AT_LEAST_1)
    """Steps between updates of the target network, if one is used."""
    average_decay: float = limited(0.0, Range(0, 1, high_open=True))
    """Decay of the exponential moving average (EMA) of the weights that self-play, reanalyze and
    evaluation use; 0 uses the newest weights.
    """
    bfloat16: bool | None = False
    """Run the networks in bfloat16; softmax, losses and weights stay in float32. null enables it
    where it is faster (Ampere or newer GPUs, and residual networks on AMD CPUs with AVX512_BF16 or
    Intel CPUs with AMX). Counts, tables and boards with numbers always use float32.
    """
    backend: str = one_of("auto", "strict", "torch", default="auto")
    """`auto` uses fused forward and backward kernels on a CPU, if they reproduce the modules.
    `strict` fails if one does not. `torch` uses only PyTorch modules and autograd.
    """
    compile: bool = False
    """Compile the learner's networks with torch.compile."""
    cuda_graph: bool | None = None
    """On a GPU, launch steps without waiting for them, read their metrics and priorities one step
    late, and replay them as a CUDA graph. null captures only built-in networks and losses; true
    also captures custom ones; false waits for every step.
    """
    frames_on_device: bool | None = None
    """Keep a copy of the replay buffer's frames on the GPU, so that batches carry only indices
    (local runs with one learner). null does so if they need at most a third of its free memory.
    """
    replicas: int = limited(1, AT_LEAST_1)
    """Number of data-parallel learners, each on its own GPU or on the CPU. They are processes on
    this machine, or Ray actors on a cluster with `runtime.address`.
    """
    sync: str = one_of("allreduce", "gossip", "async", default="allreduce")
    """How replicas synchronize. `allreduce` splits each batch and combines the gradients into one
    update, as a single learner would; with `gossip` (GALA), each replica has its own weights and
    averages them with a peer's; `async` (A3C) applies gradients as they arrive.
    """
    max_gradient_lag: int = limited(16, AT_LEAST_0)
    """With `sync=async`: gradients are dropped if their weights are more than this many learner
    steps old.
    """
    max_nonfinite_steps: int = limited(5, AT_LEAST_1)
    """The run stops after this many consecutive steps with a NaN or infinite loss or gradient. Each
    such step is skipped.
    """

    @property
    def uses_next_observation(self) -> bool:
        """Whether a loss compares unrolled latent states with the observations that followed."""
        is_builtin = self.consistency_loss_weight > 0.0 or self.latent_loss_weight > 0.0
        return self.next_observations or is_builtin

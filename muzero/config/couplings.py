"""The cases in which an explicit setting also changes what a new run chooses for others.

Otherwise a setting changes only itself. Commands of earlier releases rely on these cases, and a run
logs each one that applies.
"""

from typing import NamedTuple

SEARCH_SIZE = (
    *("search", "search.num_simulations", "search.max_depth", "search.max_num_considered_actions"),
    *("selfplay.num_simulations", "selfplay.max_depth", "selfplay.progressive_simulations"),
)


class Coupling(NamedTuple):
    """The settings that trigger an effect."""

    triggers: tuple[str, ...]
    effect: str
    needs_change: bool = False
    """Whether a setting that restates its automatic value is ignored."""


COUPLINGS = {
    "selfplay_tree": Coupling(
        (*SEARCH_SIZE, "search.kind", "selfplay.reuse_subtree", "search.pipelined"),
        "no graph search in selfplay",
        needs_change=True,
    ),
    "evaluation_tree": Coupling(
        (
            *("search", "search.kind", "search.max_depth", "search.max_num_considered_actions"),
            *("evaluation.num_simulations", "evaluation.noise", "evaluation.stop_early"),
        ),
        "no graph search in evaluation",
        needs_change=True,
    ),
    "loops": Coupling(("search.revisit_cost",), "with 0, no graph search, since loops may pay"),
    "evaluation_simulations": Coupling(
        ("search.num_simulations",), "two players are evaluated with as many", needs_change=True
    ),
    "breadth": Coupling(
        (*SEARCH_SIZE, "search.kind"),
        "the root is not widened for chance or many moves",
        needs_change=True,
    ),
    "one_move": Coupling(
        (
            *("search", "search.kind", "search.num_simulations", "search.max_depth"),
            *("search.max_num_considered_actions", "search.pipelined", "selfplay.reuse_subtree"),
            *("selfplay.max_depth", "selfplay.progressive_simulations"),
            *("reanalyze", "reanalyze.fresh_fraction"),
        ),
        "self-play of counts searches a tree, and keeps more positions",
        needs_change=True,
    ),
    "depth": Coupling(SEARCH_SIZE, "spare compute adds no simulations", needs_change=True),
    "selfplay_search": Coupling(
        SEARCH_SIZE, "self-play of action values uses that search too", needs_change=True
    ),
    "layout_search": Coupling(
        ("search.num_simulations", "search.max_depth"),
        "with a single-player layout, self-play and evaluation use that search",
        needs_change=True,
    ),
    "training_evaluations": Coupling(
        ("evaluation.num_simulations",),
        "two players are evaluated with as many during training",
        needs_change=True,
    ),
    "search_choice": Coupling(
        ("evaluation.num_simulations",), "a run on sprites keeps its search, whatever it scores"
    ),
    "local": Coupling(
        ("runtime", "runtime.kind", "runtime.overlap", "selfplay.weights_interval"),
        "no fleet is chosen for spare cores",
    ),
    "worker_gpus": Coupling(("runtime.gpus_per_worker",), "no inference server is chosen"),
    "window": Coupling(("replay.capacity",), "the replay window does not start smaller"),
    "checkpoints": Coupling(
        ("runtime.checkpoint_interval",), "the time of checkpoints is not limited"
    ),
    "evaluations": Coupling(("evaluation.interval",), "the time of evaluations is not limited"),
    "optimizer": Coupling(("learner.optimizer",), "unless it is muon, a game gets Adam's rates"),
    "priorities": Coupling(
        ("replay", "replay.prioritized", "replay.final_importance_exponent"),
        "the early stages on a board get no priorities of their own",
        needs_change=True,
    ),
    "pixels": Coupling(
        ("env.screen_size", "env.grayscale"), "a screen is read as pixels instead of sprites"
    ),
    "motion": Coupling(
        (
            *("network.brightness_unit", "network.other_sprites_weight", "reanalyze.horizon"),
            *("reanalyze.imagined_lambda", "reanalyze.imagined_epsilon"),
            "reanalyze.imagined_revisit_cost",
        ),
        "sprites get the model of their motion instead of latent dynamics",
    ),
    "history": Coupling(("env.num_stacked_frames",), "action values get no previous action"),
    "returns": Coupling(("learner.num_unroll_steps",), "action values get as many td_steps"),
    "novelty": Coupling(("learner.novelty_bonus",), "above 0, action values get no embedding"),
    "view": Coupling(("env.frame_shape",), "backgammon keeps its own view", needs_change=True),
}

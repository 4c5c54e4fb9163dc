"""The objectives of the frozen networks."""

# That package has a table of these modules, which fails on one that is only partly imported.
import muzero.learner  # noqa: F401

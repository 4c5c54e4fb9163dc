"""Reference implementation of the search with chance nodes, built on `PlainSearch`.

A state is either `("decision", state)` or `("chance", afterstate)`. The branches of an afterstate
are its outcomes.
"""

from tests.oracles.plain_search import PlainNode, PlainSearch, softmax


class ExpectingNode(PlainNode):
    """Node valued by expectation (chance nodes) or visit-weighted Q-values (decision nodes)."""

    @property
    def value(self):
        if self.state[0] == "chance":
            likely = softmax(self.logits)
            return self.network_value + sum(
                likely[outcome] * (self.q(outcome) - self.network_value) for outcome in self.edges
            )
        counts = {action: self.edge_visits(action) for action in self.edges}
        own = self.visits - sum(counts.values())
        through = sum(count * self.q(action) for action, count in counts.items())
        return (own * self.network_value + through) / self.visits


class PlainChanceSearch(PlainSearch):
    """Search whose `step` alternates between states and afterstates."""

    def __init__(self, settings, step, state, *rest, **options):
        def alternating_step(kind_and_state, branch):
            kind, state = kind_and_state
            *answer, following = step(state, branch)
            return *answer, ("chance" if kind == "decision" else "decision", following)

        self.make_node = ExpectingNode if settings.chance_value == "expected" else PlainNode
        super().__init__(settings, alternating_step, ("decision", state), *rest, **options)

    # Only the Q-values of actions are compared, so only they determine the tree's bounds.

    def keep(self, kept):
        before = len(self.seen)
        super().keep(kept)
        self.seen[before:] = [
            node.q(action)
            for node, _, _ in self.nodes()
            if node.state[0] == "decision"
            for action in node.edges
        ]

    def simulate(self, simulation):
        before = len(self.seen)
        super().simulate(simulation)
        # There is one Q-value per edge of the path, starting at the root.
        self.seen[before:] = self.seen[before::2]

    def choose(self, node):
        if node.state[0] == "decision":
            return super().choose(node)
        probabilities = self.priors(node)
        return self.decide(
            {
                outcome: probabilities[outcome] / (1 + node.edge_visits(outcome))
                for outcome in node.present
            }
        )

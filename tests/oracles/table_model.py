"""Random finite state machines that implement the search's model protocols."""

from dataclasses import dataclass

import numpy as np

from mcts import AfterstateOutput, ModelOutput, RootOutput, Selection


@dataclass
class TableModel:
    """States with random outputs. `nodes[row, node]` is the state of each tree node."""

    logits: np.ndarray
    value: np.ndarray
    reward: np.ndarray
    discount: np.ndarray
    successor: np.ndarray
    num_calls: int = 0

    @staticmethod
    def draw(
        rng,
        *,
        num_states=64,
        num_actions=4,
        discount=0.997,
        players=1,
        zero_reward=False,
        terminal_fraction=0.05,
        value_scale=1.0,
        absent_fraction=0.0,
        dtype=np.float64,
    ):
        """Sample a model in float32, so that every precision sees the same numbers.

        `absent_fraction` of the logits are minus infinity, but every state keeps at least one
        action.
        """
        shape = (num_states, num_actions)
        sign = np.ones(shape) if players == 1 else -np.ones(shape)
        if players == "mixed":
            sign = np.where(rng.random(shape) < 0.5, 1.0, -1.0)
        edge = sign * discount * (rng.random(shape) >= terminal_fraction)
        reward = np.zeros(shape) if zero_reward else rng.uniform(-1, 1, shape) * value_scale
        logits = rng.normal(size=shape)
        model = TableModel(
            logits=logits.astype(np.float32).astype(dtype),
            value=(rng.uniform(-1, 1, num_states) * value_scale).astype(np.float32).astype(dtype),
            reward=reward.astype(np.float32).astype(dtype),
            discount=edge.astype(np.float32).astype(dtype),
            successor=rng.integers(num_states, size=shape),
        )
        if absent_fraction > 0:
            absent = rng.random(shape) < absent_fraction
            absent[np.arange(num_states), rng.integers(num_actions, size=num_states)] = False
            model.logits[absent] = -np.inf
        return model

    @property
    def num_actions(self):
        return self.logits.shape[1]

    @property
    def num_states(self):
        return len(self.logits)

    def root(self, states, num_nodes):
        """Allocate `num_nodes` nodes per row and set the roots to `states` `[B]`."""
        self.nodes = np.full((len(states), num_nodes), -1)
        return self.replant(states)

    def replant(self, states):
        """Set the roots to `states` `[B]`, keeping all other nodes."""
        self.nodes[:, 0] = states
        return self.outputs(states)

    def outputs(self, states):
        """Return the root predictions for `states` `[B]`."""
        logits = self.logits[states][:, : self.num_actions]
        return RootOutput(prior_logits=logits, value=self.value[states])

    def move_nodes(self, source, num_nodes):
        """Apply the node mapping from `Search.keep_subtrees`."""
        before = self.nodes.copy()
        self.nodes[:] = -1
        for row, count in enumerate(num_nodes):
            self.nodes[row, :count] = before[row, source[row, :count]]

    def recurrent(self, selection: Selection) -> ModelOutput:
        self.num_calls += 1
        state = self.nodes[selection.row, selection.parent]
        assert (state >= 0).all(), "the search asked for a node that it never expanded"
        following = self.successor[state, selection.action]
        self.nodes[selection.row, selection.node] = following
        return ModelOutput(
            reward=self.reward[state, selection.action],
            discount=self.discount[state, selection.action],
            prior_logits=self.logits[following],
            value=self.value[following],
        )

    def step(self, state, action):
        """Take one step, for the reference search."""
        following = int(self.successor[state, action])
        return (
            float(self.reward[state, action]),
            float(self.discount[state, action]),
            self.logits[following].tolist(),
            float(self.value[following]),
            following,
        )


@dataclass
class ChanceTable(TableModel):
    """Table whose first half holds states and whose second half holds afterstates.

    Actions lead to afterstates and outcomes lead back to states. The tables are as wide as the
    larger of the two counts, and surplus entries are absent.
    """

    widths: tuple[int, int] = (0, 0)
    """Numbers of actions and of outcomes."""

    @staticmethod
    def draw(
        rng, *, num_actions=4, num_outcomes=3, absent_fraction=0.0, absent_outcomes=0.0, **options
    ):
        """Combine two random tables. `options` apply to whole steps (action and outcome)."""
        states, afterstates = (
            TableModel.draw(rng, num_actions=width, absent_fraction=absent, **options)
            for width, absent in ((num_actions, absent_fraction), (num_outcomes, absent_outcomes))
        )
        states.reward[:], states.discount[:] = 0, 1
        states.successor += states.num_states

        def joined(name, filler):
            parts = getattr(states, name), getattr(afterstates, name)
            most = max(num_actions, num_outcomes)
            return np.concatenate(
                [
                    np.pad(part, ((0, 0), (0, most - part.shape[1])), constant_values=filler)
                    for part in parts
                ]
            )

        return ChanceTable(
            logits=joined("logits", -np.inf),
            value=np.concatenate([states.value, afterstates.value]),
            reward=joined("reward", 0),
            discount=joined("discount", 0),
            successor=joined("successor", 0),
            widths=(num_actions, num_outcomes),
        )

    @property
    def num_actions(self):
        return self.widths[0]

    @property
    def num_states(self):
        return len(self.logits) // 2

    def afterstates(self, selection: Selection) -> AfterstateOutput:
        output = self._recurrent(selection, is_chance=False)
        return AfterstateOutput(output.prior_logits[:, : self.widths[1]], output.value)

    def states(self, selection: Selection) -> ModelOutput:
        output = self._recurrent(selection, is_chance=True)
        logits = output.prior_logits[:, : self.num_actions]
        return ModelOutput(output.reward, output.discount, logits, output.value)

    def step(self, state, action):
        reward, discount, logits, value, following = super().step(state, action)
        width = self.widths[following >= self.num_states]
        return reward, discount, logits[:width], value, following

    def _recurrent(self, selection, *, is_chance):
        assert len(selection.row) > 0, "a network was asked for no row"
        state = self.nodes[selection.row, selection.parent]
        assert ((state >= self.num_states) == is_chance).all(), "the driver asked the wrong network"
        return self.recurrent(selection)

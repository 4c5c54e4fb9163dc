"""A user's script, written against the first release (ef90e79), that must keep running unchanged.

`python script.py RUN FOLDER` takes a tic-tac-toe run saved by that release and an output directory.
"""

import json
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

import gymnasium
import numpy as np
from gymnasium import spaces

import muzero
from mcts import (
    ModelOutput,
    RootOutput,
    Search,
    SearchSettings,
    draw_noise,
    export,
    run,
    select_actions,
)
from muzero.config.compose import compose
from muzero.metrics import read_rows
from muzero.runtime.launch import make_runtime
from muzero.runtime.players import open_checkpoint

RUN, FOLDER = Path(sys.argv[1]), Path(sys.argv[2])
PAGE = {  # what a program finds in the page's answers
    "game": "name parameters num_players utility",
    "settings": "side sides step steps simulations max_simulations",
    "board": "style text rows columns cells row_labels column_labels",
    "moves": "ply player action name by_agent reward loss mark",
    "values": "value source",
    "analysis": "ply step planned made to_play value network_value best_action best_value "
    "depth num_nodes moves",
}


def use_an_agent():
    agent = muzero.load_agent(RUN, step=12, num_simulations=8, batch_size=2, device="cpu")
    observation = np.zeros((3, *agent.model.spec.observation_shape), bool)
    observation[:, 0] = True  # the plane of empty cells
    legal = np.ones((3, 9), bool)
    legal[1] = np.arange(9) == 7
    actions = agent.act(observation, legal)
    assert actions.shape == (3,) and actions[1] == 7, actions
    again, values = agent.judge(observation, legal)
    assert (again == actions).all() and (abs(values) <= 1).all(), values


class Sums:
    """A model: states are numbers, an action adds itself, 10 is won by whoever reaches it."""

    def roots(self, *numbers):
        self.numbers = {(row, 0): number for row, number in enumerate(numbers)}
        return RootOutput(np.zeros((len(numbers), 4)), np.zeros(len(numbers)))

    def recurrent(self, selection):
        reward, discount, value = np.zeros((3, len(selection.row)))
        for place, (row, parent, action, node) in enumerate(
            zip(selection.row, selection.parent, selection.action, selection.node, strict=True)
        ):
            number = self.numbers[row, parent]
            self.numbers[row, node] = number + action if number < 10 else number
            reward[place] = number < 10 <= number + action
            discount[place] = -1.0 if number + action < 10 else 0.0
        return ModelOutput(reward, discount, np.zeros((len(reward), 4)), value)


def search_with_a_model():
    model, legal = Sums(), np.array([[False, True, True, True]] * 2)
    for settings in (
        SearchSettings(kind="puct", num_simulations=300),
        SearchSettings(kind="gumbel", num_simulations=300, max_num_considered_actions=4),
    ):
        search = Search(settings, batch_size=2, num_actions=4)
        noise = draw_noise(settings, legal, np.random.default_rng(0))
        played = select_actions(
            run(search, model, model.roots(8, 4), legal, noise),
            legal,
            temperature=0.5,
            rng=np.random.default_rng(0),
        )
        assert legal[0, played].all()
        output = run(search, model, model.roots(8, 4), legal)
        assert output.best_action[0] in (2, 3) and output.best_action[1] == 2, output
        assert output.visits.shape == output.policy.shape == output.qvalues.shape == (2, 4)
        assert "visits" in export.to_text(search.tree, max_depth=1)
        assert export.to_dict(search.tree, row=1)["children"]


class Walk(gymnasium.Env):
    """Walk to the door of a corridor: 1 for arriving, less 0.01 a step."""

    def __init__(self, length: int = 7):
        self.length = length
        self.action_space = spaces.Discrete(2)
        self.observation_space = spaces.Box(0, 1, (length,), np.float32)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.place = int(self.np_random.integers(self.length - 1))
        return self._observation(), {}

    def step(self, action):
        self.place = max(0, self.place + (1 if action == 1 else -1))
        arrived = self.place == self.length - 1
        return self._observation(), (1.0 if arrived else 0.0) - 0.01, arrived, False, {}

    def _observation(self):
        return np.eye(self.length, dtype=np.float32)[self.place]


def train_in_python():
    gymnasium.register("Walk-v0", Walk, max_episode_steps=50)
    folder = FOLDER / "walk"
    config = compose(
        ["env=gym", "env.id=Walk-v0", "env.kwargs.length=5", "debug=smoke", "logger.progress=none"],
        run_dir=str(folder),
    )
    metrics = make_runtime(config, folder).train()
    assert -0.5 <= metrics["evaluation/score_mean"] <= 1, metrics
    assert read_rows(folder / "metrics.jsonl")[-1]["learner_step"] == 20
    assert open_checkpoint(folder).step == 20


def ask_the_page():
    command = ["muzero-play", f"run={RUN}", "web=true", "port=0", "side=first", "simulations=4"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            printed = "".join(server.stdout.readline() for _ in range(2))
            address = re.search(r"http://127\.0\.0\.1:\d+/", printed)[0]

            def ask(path, **fields):
                body = json.dumps(fields).encode() if fields else None
                request = urllib.request.Request(
                    address + path, body, {"Content-Type": "application/json"}
                )
                return urllib.request.urlopen(request, timeout=60).read()

            def post(name, **fields):
                return json.loads(ask(f"api/{name}", **fields))

            assert b"<html" in ask("")
            state = json.loads(ask("api/state"))
            assert (state["turn"], state["settings"]["step"], state["to_play"]) == ("person", 12, 0)
            assert state["legal"][4]["name"] == "x(1,1)" and state["legal"][4]["cells"] == [4]
            state = post("move", version=state["version"], action=4)
            state = post("agent", version=state["version"])
            state = post("analyse", version=state["version"], ply=1)
            state = json.loads(ask("api/state?ply=1"))
            for part, names in PAGE.items():
                (found,) = [state[part]] if isinstance(state[part], dict) else state[part][:1]
                assert {*names.split()} <= {*found}, (part, found)
            of_ply = f"version={state['version']}&ply=1"
            assert json.loads(ask(f"api/tree?{of_ply}&node=0"))["children"]
            assert json.loads(ask(f"api/lines?{of_ply}"))
            assert json.loads(ask("api/record"))["actions"][0] == 4
            state = post("undo", version=state["version"])
            state = post(
                "settings", version=state["version"], side="second", step=12, simulations=5
            )
            state = post("new", version=state["version"], moves=[0, 1])
            assert json.loads(ask("api/record"))["actions"] == [0, 1]
        finally:
            server.terminate()


use_an_agent()
search_with_a_model()
train_in_python()
ask_the_page()
print("all as before")

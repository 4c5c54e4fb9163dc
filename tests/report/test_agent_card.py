"""An exported agent's card states its strength and how it was measured, if it was evaluated."""

import json
from pathlib import Path

import pytest
import yaml
from markdown_it import MarkdownIt

from muzero.config.compose import compose
from muzero.config.store import save_config
from muzero.report.agent_card import make_card


def card(folder: Path, *settings: str, **metrics: float) -> str:
    save_config(compose(settings), folder, header=" ".join(["muzero-train", *settings]))
    rows = [{"learner_step": 7}, {"learner_step": 9, "evaluation/learner_step": 8, **metrics}]
    (folder / "metrics.jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
    return make_card(folder, 8, licence="cc0-1.0")


def test_card_of_a_board_game_agent(tmp_path: Path) -> None:
    rates = {"win_rate": 0.5, "draw_rate": 0.25, "loss_rate": 0.25, "distinct_games": 40}
    metrics = {f"evaluation/rollout_100/{name}": value for name, value in rates.items()}
    text = card(tmp_path, "experiment=hex", **metrics, **{"evaluation/simulations_per_move": 32})
    _, front, rest = text.split("---\n", 2)
    about = yaml.safe_load(front)
    assert about["license"] == "cc0-1.0" and "hex" in about["tags"]
    # Wilson interval for 20 out of 40.
    assert "| rollout_100 | 50.0% [35.2%, 64.8%] | 25.0% [" in rest
    assert "without noise, with 32 simulations per move, after openings of up to" in rest
    assert "muzero-train experiment=hex" in rest


def test_card_of_single_player_and_unevaluated_agents(tmp_path: Path) -> None:
    scores = {
        "evaluation/score_mean": 432.1,
        "evaluation/score_std": 5,
        "evaluation/score_min": 400,
    }
    text = card(tmp_path, "env=gym", "env.id=Acrobot-v1", "evaluation.games=30", **scores)
    assert (
        "| mean score | standard deviation | minimum |\n| --- | --- | --- |\n| 432.1 | 5 | 400 |\n"
        in text
    )
    assert "with noise of 0.5" in text and "over 30 episodes." in text
    assert "No evaluation of these weights" in make_card(tmp_path, 7, licence="cc0-1.0")


@pytest.mark.parametrize(
    "text",
    [
        "<img src=x onerror=alert(1)> &amp;",
        "![a](http://example.org) *b* _c_ `d` ~~e~~ \\ www.example.org",
        'it\'s: "x" | y # z',
        "a\n---\n```\n# b",
        "- 1. Jürgen_s",
    ],
)
def test_user_text_stays_text(tmp_path: Path, text: str) -> None:
    config = compose(["experiment=hex"])
    config.env.name = text
    save_config(config, tmp_path, header=f"muzero-train {text}")
    row = {"evaluation/learner_step": 8, f"evaluation/{' '.join(text.split())}/win_rate": 1}
    (tmp_path / "metrics.jsonl").write_text(json.dumps(row) + "\n")
    front, body = make_card(tmp_path, 8, licence=text).split("\n---\n", 1)
    shown, about = " ".join(text.split()), yaml.safe_load(front)
    assert (about["license"], about["tags"][-1]) == (shown, shown)
    tokens = MarkdownIt("commonmark").enable(["table", "strikethrough"]).parse(body)
    inline = [child for token in tokens for child in token.children or ()]
    assert sum(each.type == "text" and each.content.startswith(shown) for each in inline) == 3
    assert {each.type for each in inline} == {"text", "code_inline"}
    assert [t.content for t in tokens if t.type == "fence"][-1] == f"muzero-train {text}\n"


def test_card_names_the_modules_and_permissions_of_custom_code(tmp_path: Path) -> None:
    assert "MUZERO_ALLOW" not in card(tmp_path / "a", "experiment=hex")
    custom = "network=custom", "network.target=nets:Net", "env.kwargs.xml_file=arm"
    text = card(tmp_path / "b", "env=gym", "env.id=games:Key-v0", *custom)
    assert "export MUZERO_ALLOW=env.kwargs.xml_file,games,nets\n" in text
    assert "network Net needs the module nets" in text and "needs the module games" in text
    text = card(tmp_path / "c", "experiment=hex", "network=custom", "network.target=__main__:Net")
    assert "Net was defined in a notebook" in text

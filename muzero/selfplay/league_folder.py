"""Directory shared by a league's runs. Each run writes its own files and reads the others'.

    <folder>/<player>/player.json          role, game settings and owning run
                      newest.safetensors   current weights (main players only)
                      <step>.safetensors   snapshot, which plays as <player>@<step>
                      scores_<writer>.json self-play results, one file per self-play process

Every file has one writer and is written atomically. A missing or damaged file affects only its own
player.
"""

import json
import logging
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from torch import Tensor

from muzero.host.durable import create_file, replace_file
from muzero.host.literal import command_line
from muzero.migration.settings import migrate_card
from muzero.selfplay.league import Player
from muzero.selfplay.payoff import Scores
from muzero.weights import Weights, load_weights, save_weights

logger = logging.getLogger(__name__)

_CARD, _NEWEST, _SUFFIX = "player.json", "newest", ".safetensors"


class Card(NamedTuple):
    """Description of a learning player, written when it joins the league."""

    role: str
    run: str
    """Directory of the player's run."""
    game: dict[str, Any]
    """Environment and network settings, which all players must share, with their version."""


class LeagueFolder:
    """One learning player's access to the league directory.

    Raises:
        ValueError: If another run owns the name, or other players have different game settings.
    """

    def __init__(self, folder: Path, name: str, card: Card) -> None:
        self._folder, self.name, self._card = folder, name, card
        self._own = folder / name
        self._warned: set[Path] = set()
        self._join()

    def others(self) -> list[Player]:
        """Return all other players, including this one's snapshots, sorted by name and step."""
        found = []
        for name, card in self._cards():
            folder = self._folder / name
            if name != self.name and (folder / f"{_NEWEST}{_SUFFIX}").is_file():
                found.append(Player(name, card.role))
            found.extend(
                Player(f"{name}@{step}", card.role, name) for step in sorted(_steps(folder))
            )
        return found

    def file_of(self, player: str) -> Path:
        """Return the path of a player's weights."""
        name, _, step = player.partition("@")
        return self._folder / name / f"{step or _NEWEST}{_SUFFIX}"

    def load(self, player: str) -> Weights | None:
        """Load a player's weights. If they are unreadable, log a warning and return None."""
        path = self.file_of(player)
        try:
            return load_weights(path)
        except (OSError, ValueError) as error:
            self._warn_once(path, f"{player} is left out of the league: {error}")
            return None

    def save_newest(self, state: Mapping[str, Tensor], version: int) -> None:
        """Publish the current weights for others to play against."""
        self._save(_NEWEST, state, version)

    def save_copy(self, state: Mapping[str, Tensor], version: int) -> None:
        """Save a snapshot of the weights at learner step `version`."""
        self._save(str(version), state, version)

    def newest_copy(self) -> int:
        """Return the learner step of this player's latest snapshot, or 0 if there is none."""
        return max(_steps(self._own), default=0)

    def rewind(self, version: int) -> None:
        """Delete the snapshots after `version` when resuming from it; at 0, also the scores."""
        for step in _steps(self._own):
            if step > version:
                (self._own / f"{step}{_SUFFIX}").unlink(missing_ok=True)
        if version == 0:
            for path in self._own.glob("scores_*.json"):
                path.unlink(missing_ok=True)

    def write_scores(self, writer: str, scores: Scores) -> None:
        """Publish this player's results in the games that process `writer` played."""
        replace_file(self._own / f"scores_{writer}.json", json.dumps(scores).encode())

    def reported_scores(self, writer: str) -> Iterator[Scores]:
        """Yield this player's results as recorded by its other writers and by its opponents."""
        for name, _ in self._cards():
            for path in sorted((self._folder / name).glob("scores_*.json")):
                if name == self.name and path.name == f"scores_{writer}.json":
                    continue
                scores = self._read_scores(path)
                if name == self.name:
                    yield scores
                elif self.name in scores:
                    games, points = scores[self.name]
                    yield {name: (games, games - points)}

    def _save(self, stem: str, state: Mapping[str, Tensor], version: int) -> None:
        path = self._own / f"{stem}{_SUFFIX}"
        save_weights(path, state, version=version, config=self._card.game["network"], spec={})

    def _join(self) -> None:
        """Create this player's card, or validate the existing one."""
        own = migrate_card(self._card.game, self._own / _CARD)
        for name, card in self._cards():
            theirs = migrate_card(card.game, self._folder / name / _CARD)
            parts = [part for part in own if theirs[part] != own[part]]
            if name != self.name and parts:
                raise ValueError(
                    f"league.folder={self._folder} has players with other settings of "
                    f"{' and '.join(parts)}, such as {name} (run {card.run}); use the same "
                    "settings, or another league.folder"
                )
        self._own.mkdir(parents=True, exist_ok=True)
        content = json.dumps(self._card._asdict(), indent=1).encode()
        path = self._own / _CARD
        with suppress(FileExistsError):
            create_file(path, content)
            return
        known = _read_card(path)
        if known is not None and known.run != self._card.run and Path(known.run).is_dir():
            resume = command_line("muzero-train", resume=known.run)
            raise ValueError(
                f"league.folder={self._folder} has a player {self.name} already, that of "
                f"{known.run}: continue it with {resume}, or rename this player "
                "with league.player=... or another seed"
            )
        if known != self._card:  # the card is damaged, or the run has moved
            replace_file(path, content)

    def _cards(self) -> Iterator[tuple[str, Card]]:
        """Yield the name and card of each learning player, sorted by name."""
        for path in sorted(self._folder.glob(f"*/{_CARD}")):
            card = _read_card(path)
            if card is None:
                self._warn_once(path, f"{path} is damaged; its player is left out of the league")
            else:
                yield path.parent.name, card

    def _read_scores(self, path: Path) -> Scores:
        scores = read_scores(path)
        if scores is None:
            self._warn_once(path, f"{path} is damaged; its scores are ignored")
        return scores or {}

    def _warn_once(self, path: Path, message: str) -> None:
        """Log a warning, at most once per file."""
        if path not in self._warned:
            self._warned.add(path)
            logger.warning("%s", message)


def read_scores(path: Path) -> Scores | None:
    """Read a scores file. Return None if it is missing or damaged."""
    try:
        scores = json.loads(path.read_bytes())
        return {
            str(name): (float(games), float(points)) for name, (games, points) in scores.items()
        }
    except OSError, ValueError, AttributeError, TypeError:
        return None


def _read_card(path: Path) -> Card | None:
    try:
        return Card(**json.loads(path.read_bytes()))
    except OSError, ValueError, TypeError:
        return None


def _steps(folder: Path) -> list[int]:
    """Return the learner steps of the snapshots in a player's directory."""
    return [int(path.stem) for path in folder.glob(f"*{_SUFFIX}") if path.stem.isdecimal()]

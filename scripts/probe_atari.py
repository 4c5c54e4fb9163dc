"""Measures in random play how late Atari games reward an action, and how varied their images are.

    python scripts/probe_atari.py qbert breakout

At every 15th step, the emulator is restored to try each of the first six actions, followed by
no-ops. The action *matters* if the screens differ four steps later. Its *delay* is the number of
steps until the first reward that differs from the no-op's. *Patches* counts the different 4x4
blocks in 1,000 frames of 64x64 pixels. Each game prints one JSON object.
"""

import argparse
import json
from typing import Any

import numpy as np
from ale_py import ALEInterface, LoggerMode, roms

from muzero.config.environments import AtariConfig
from muzero.envs.atari import AtariEnv

NUM_PROBES, PROBE_INTERVAL, NUM_ACTIONS, SCREEN_STEP, HORIZON = 100, 15, 6, 4, 60
NUM_FRAMES, SCREEN_SIZE, PATCH_SIZE = 1_000, 64, 4


def follow(ale: ALEInterface, action: Any) -> tuple[bytes, np.ndarray]:
    """Returns the screen and the rewards that follow an action, and restores the emulator."""
    state, no_op = ale.cloneState(), ale.getMinimalActionSet()[0]
    rewards = [ale.act(action), *(ale.act(no_op) for _ in range(SCREEN_STEP - 1))]
    screen = ale.getScreenGrayscale().tobytes()
    rewards += [ale.act(no_op) for _ in range(HORIZON - SCREEN_STEP)]
    ale.restoreState(state)
    return screen, np.array(rewards)


def effects(game: str) -> dict[str, float | None]:
    """Returns how often the action matters, and the median delay of its reward."""
    ale, rng = ALEInterface(), np.random.default_rng(0)
    ale.setFloat("repeat_action_probability", 0.0)
    ale.setInt("frame_skip", 4)
    ale.loadROM(str(roms.get_rom_path(game)))
    actions, num_mattered, delays = ale.getMinimalActionSet(), 0, []
    for _ in range(NUM_PROBES):
        screens, rewards = zip(*(follow(ale, each) for each in actions[:NUM_ACTIONS]), strict=True)
        num_mattered += len(set(screens)) > 1
        differences = (own != rewards[0] for own in rewards[1:])
        delays += [int(differs.argmax()) + 1 for differs in differences if differs.any()]
        for _ in range(PROBE_INTERVAL):
            ale.act(actions[rng.integers(len(actions))])
            if ale.game_over():
                ale.reset_game()
    delay = float(np.median(delays)) if delays else None
    return {"matters": num_mattered / NUM_PROBES, "delay": delay, "num_delays": len(delays)}


def count_patches(game: str) -> int:
    """Returns the number of different patches in the frames of random play."""
    env = AtariEnv(AtariConfig(name=game, game=game, screen_size=SCREEN_SIZE), 1)
    env.reset(0)
    actions = np.random.default_rng(0).integers(env.spec.num_actions, size=(NUM_FRAMES, 1))
    frames = np.array([env.step(action).frame[0, 0].copy() for action in actions])
    env.close()
    count = SCREEN_SIZE // PATCH_SIZE
    patches = frames.reshape(-1, count, PATCH_SIZE, count, PATCH_SIZE).transpose(0, 1, 3, 2, 4)
    return len({patch.tobytes() for patch in patches.reshape(-1, PATCH_SIZE**2)})


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("games", nargs="+", metavar="GAME", help="a name of ale-py, such as qbert")
    games = parser.parse_args().games
    if unknown := sorted(set(games) - set(roms.get_all_rom_ids())):
        parser.error(f"ale-py has no game {unknown[0]!r}; names are written like ms_pacman")
    ALEInterface.setLoggerMode(LoggerMode.Error)
    for game in games:
        print(json.dumps({"game": game, **effects(game), "patches": count_patches(game)}))


if __name__ == "__main__":
    main()

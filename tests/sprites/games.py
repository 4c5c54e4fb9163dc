"""Screens of flat colours, whose objects are known."""

import gymnasium
import numpy as np

RED, GREEN, BLUE, WHITE = (200, 0, 0), (0, 200, 0), (0, 0, 200), (255, 255, 255)
TASK = ("env=gym", "env.id=tests.sprites.games:Drops-v0")


def screen(*boxes, shape=(210, 160)):
    """Draws boxes `(colour, left, top, width, height)` on black."""
    image = np.zeros((*shape, 3), np.uint8)
    for colour, left, top, width, height in boxes:
        image[top : top + height, max(left, 0) : max(left + width, 0)] = colour
    return image


class Rain(gymnasium.Env):
    """A green basket catches a red drop. A blue cloud drifts by itself. Actions start at -1."""

    observation_space = gymnasium.spaces.Box(0, 255, (70, 53, 3), np.uint8)
    action_space = gymnasium.spaces.Discrete(3, start=-1)

    def __init__(self, look="flat"):
        self.look = look
        if look == "monochrome":
            self.observation_space = gymnasium.spaces.Box(0, 255, (64, 64, 3), np.uint8)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.basket, self.time, self.drop = 22, 0, self.np_random.integers(3, 47)
        return self.observe(), {}

    def step(self, action):
        self.basket = np.clip(self.basket + 2 * action * (self.look != "no_avatar"), 0, 44)
        self.time += 1
        reward = 0.0
        if self.time % 18 == 0:
            reward = float(abs(self.drop - self.basket - 3) <= 5)
            self.drop = self.np_random.integers(3, 47)
        return self.observe(), reward, False, False, {}

    def observe(self):
        image = screen(
            (BLUE, abs(self.time % 40 - 20), 1, 12, 4),
            (RED, self.drop, 7 + 3 * (self.time % 18), 3, 3),
            (GREEN, self.basket, 64, 9, 3),
            shape=(70, 53),
        )
        if self.look == "monochrome":
            drop = WHITE, 30 + self.np_random.integers(3), self.time % 18, 3, 3
            return screen(drop, (WHITE, self.basket, 60, 9, 3), shape=(64, 64))
        if self.look == "noisy":
            return image + self.np_random.integers(8, size=image.shape, dtype=np.uint8)
        if self.look == "blurred":
            shifts = [np.roll(image, (y, x), (0, 1)) for y in range(3) for x in range(3)]
            return np.mean(shifts, 0).astype(np.uint8)
        if self.look == "enlarged_photo":
            photo = np.random.default_rng(0).integers(50, size=(18, 14, 3), dtype=np.uint8)
            return image + photo.repeat(4, 0).repeat(4, 1)[:70, :53]
        return image


class Road(gymnasium.Env):
    """The actions scroll white posts past a green runner, or make it jump. A red bar shrinks."""

    observation_space = gymnasium.spaces.Box(0, 255, (209, 160, 3), np.uint8)
    action_space = gymnasium.spaces.Discrete(4)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.x, self.y, self.time = 0, 100, 0
        return self.step(0)[0], {}

    def step(self, action):
        self.x += (3, -3, 0, 0)[action]
        self.y = np.clip(self.y + (0, 0, 2, -2)[action], 70, 130)
        self.time += 1
        posts = [(WHITE, (self.x + 20 * k) % 160, 30 + 140 * (k % 2), 6, 14) for k in range(8)]
        bar = RED, 5, 5, 60 - self.time % 50, 5
        image = screen(*posts, bar, (GREEN, 76, self.y, 8, 12), shape=(209, 160))
        return image, 0.0, False, False, {}


gymnasium.register("Drops-v0", Rain, max_episode_steps=90)
gymnasium.register("Road-v0", Road, max_episode_steps=200)

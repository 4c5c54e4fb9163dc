"""The problems of a config as its user reads them."""

from muzero.config import validate


def problems(*arguments):
    return list(map(str, validate.problems(*arguments)))

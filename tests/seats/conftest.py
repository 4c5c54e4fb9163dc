import pytest

pytest.importorskip("pettingzoo")


@pytest.fixture(scope="session")
def kuhn(tmp_path_factory):
    """The directory of a smoke run of Kuhn poker."""
    from tests.seats.games import KUHN, smoke

    return smoke(tmp_path_factory.mktemp("seats") / "kuhn", *KUHN).folder

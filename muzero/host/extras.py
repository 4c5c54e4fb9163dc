"""Advice on installing the project's optional dependencies."""


def install_extra(name: str) -> str:
    """Returns how to install an extra. The project is not on PyPI, so that needs its sources."""
    return f'pip install ".[{name}]" in a clone of this project'

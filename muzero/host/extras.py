"""Advice on installing the project's optional dependencies."""

_FURTHER_STEPS = {
    "box2d": ", after installing SWIG and a C++ compiler",
    "dmcontrol": ", and then pip install --no-deps dm-control",
}


def install_extra(name: str) -> str:
    """Returns how to install an extra. The project is not on PyPI, so that needs its sources."""
    return f'pip install ".[{name}]" in a clone of this project{_FURTHER_STEPS.get(name, "")}'

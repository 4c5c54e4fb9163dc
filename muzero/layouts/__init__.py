"""Layouts: the ways in which `algorithm=muzero` reads an observation.

`base.py` defines what a layout provides, and each directory holds a built-in one. The rest of the
package calls a layout, but never asks which one it has. See docs/extending.md.
"""

from muzero.layouts.base import Defaults, Layout, Match
from muzero.layouts.registry import register_layout

__all__ = ["Defaults", "Layout", "Match", "register_layout"]

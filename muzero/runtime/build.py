"""The name of `assembly` in release 7aa07f9, for scripts that import `Builder` from there."""

import sys

from muzero.runtime.assembly import components, networks

sys.modules[f"{__name__}.components"] = components
sys.modules[f"{__name__}.networks"] = networks

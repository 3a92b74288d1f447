"""Finds the product and the Node.js that the wheel holds."""

import os
import shutil
import sys
from pathlib import Path

from ._errors import OdradekError

_PRODUCT = Path(__file__).parent / "_product"
_VARIABLE = "ODRADEK_NODEJS"


def odradek_command() -> list[str]:
    packed = _PRODUCT / "runtime" / "bin" / ("node.exe" if sys.platform == "win32" else "node")
    node = os.environ.get(_VARIABLE) or str(packed)
    found = shutil.which(node)
    return [os.path.abspath(found) if found else node, str(_PRODUCT / "bin" / "odradek")]


def cannot_run(node: str, cause: OSError) -> OdradekError:
    advice = f"correct or unset {_VARIABLE}" if os.environ.get(_VARIABLE) else f"name another Node.js in {_VARIABLE}"
    return OdradekError("ERR_UNSUPPORTED_SYSTEM", f"cannot run {node} ({cause.strerror}): {advice}")

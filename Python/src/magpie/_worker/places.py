"""The two names of the sent folder in a project's task: /work, and its path at home."""

import os
from pathlib import Path

from .protocol import WORK


def _find_top() -> str:
    start = Path.cwd()
    tops = (folder for folder in (start, *start.parents) if os.path.samefile(folder, WORK))
    return str(next(tops, WORK)) if os.path.isdir(WORK) else WORK


_TOP = _find_top()


def at_home(path: str) -> str:
    """The path as the caller's machine has it, if it lies in /work."""
    return _TOP + path.removeprefix(WORK) if f"{path}/".startswith(f"{WORK}/") else path


def in_work(path: str) -> str:
    """The path below /work, if it lies in the project."""
    return WORK + path.removeprefix(_TOP) if f"{path}/".startswith(f"{_TOP}/") else path

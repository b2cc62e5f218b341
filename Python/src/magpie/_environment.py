"""Chooses what must go along, so that a task can import what its caller can."""

import json
import os
import shutil
import site
import sys
import warnings
from collections.abc import Mapping
from pathlib import Path

from . import _worker
from ._options import Option, flags

# Where a job's calls and the worker are, relative to /work.
CALLS = ".magpie-calls"
_WORK = Path("/work")
_SYSTEM = Path("/usr")


class Environment:
    """The caller's folder and Python, as options and a command for `client run`."""

    def __init__(self, options: Mapping[str, Option]) -> None:
        self.folder = Path.cwd()
        self._has_image = bool(options.get("image") or options.get("rootfs"))
        self.sends_folder = bool(options.get("here", True))
        if "here" not in options and self.folder in (Path.home(), Path("/")):
            self.sends_folder = False
            warnings.warn(
                f"{self.folder} is not sent to the cluster; "
                "work in your project's folder, or pass here=True",
                stacklevel=3,
            )

    def prepare(self, calls: Path) -> list[str]:
        """Writes the worker into a job's folder, and returns the options that send everything."""
        installed = [] if self._has_image else _installed_folders()
        path, modules = [], []
        for entry in (Path(name or self.folder).resolve() for name in sys.path):
            if self.sends_folder and entry.is_relative_to(self.folder):
                path.append(str(_WORK / entry.relative_to(self.folder)))
            elif not any(entry.is_relative_to(root) for root in _python_roots()):
                modules += _imported_from(entry)
            elif not self._has_image:
                path.append(str(entry))
        # Last, so that the environment's own copies come first.
        path.append(str(_WORK / CALLS / "modules"))
        modules.append(Path(sys.modules["cloudpickle"].__path__[0]))
        settings = {"version": "{}.{}".format(*sys.version_info), "path": path}
        (calls / "python.json").write_text(json.dumps(settings), encoding="utf-8")
        shutil.copyfile(_worker.__file__, calls / "worker.py")
        by_name = {module.name: module for module in reversed(modules)}
        uploads = [f"{module}:{CALLS}/modules/{name}" for name, module in by_name.items()]
        return flags(
            {"here": self.sends_folder, "with": installed, "upload": [f"{calls}:{CALLS}", *uploads]}
        )

    def command(self, results: str) -> list[str]:
        """The task's command, which writes its records into the folder `results`."""
        python = "python3" if self._has_image else sys.executable
        # Without -B, the bytecode of the sent modules would come back as outputs.
        return [python, "-Bu", str(_WORK / CALLS / "worker.py"), str(_WORK / results)]


def _site_folders() -> list[Path]:
    names = [*site.getsitepackages(), site.getusersitepackages()]
    return [Path(name).resolve() for name in names if name in sys.path]


def _python_roots() -> list[Path]:
    return [Path(sys.prefix).resolve(), Path(sys.base_prefix).resolve(), *_site_folders()]


def _installed_folders() -> list[Path]:
    """The environment, and what pip has installed outside it. The system's Python is the node's."""
    prefix = Path(sys.prefix)
    folders = [] if prefix.resolve() == _SYSTEM else [prefix]
    for folder in _site_folders():
        covered = [_SYSTEM / "lib", *(known.resolve() for known in folders)]
        if not any(map(folder.is_relative_to, covered)) and any(folder.glob("*")):
            folders.append(folder)
    return folders


def _imported_from(folder: Path) -> list[Path]:
    """The modules and packages in a folder that this process has imported."""
    found = []
    for name, module in sys.modules.copy().items():
        spec = getattr(module, "__dict__", {}).get("__spec__")
        if spec is None or "." in name or name == "__main__":
            continue
        places = spec.submodule_search_locations or ([spec.origin] if spec.has_location else [])
        found += [Path(p) for p in places if os.path.realpath(os.path.dirname(p)) == str(folder)]
    return found

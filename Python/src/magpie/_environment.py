"""Chooses what to send with a task, so that it can import what its caller can."""

from __future__ import annotations

import json
import os
import re
import secrets
import site
import sys
import warnings
from collections.abc import Mapping
from pathlib import Path

from . import _worker
from ._options import Option, flags, texts
from ._project import Project
from ._worker.protocol import CALLS, WORK

_WORK = Path(WORK)
_SYSTEM = Path("/usr")
# All workers share a hash seed, as the forks of a local pool do: programs partition keys by `hash`.
_HASH_SEED = str(secrets.randbits(32))


class Environment:
    """The caller's folder and Python, as options and a command for `client run`."""

    def __init__(self, options: Mapping[str, Option], project: Project | None) -> None:
        self.project = project
        #: The folder that relative paths in options start from.
        self.start = Path.cwd()
        #: The local folder that becomes /work.
        self.folder = project.folder if project else self.start
        self._has_image = bool(options.get("image") or options.get("rootfs"))
        self.sends_folder = bool(project or options.get("here", True))
        if "here" not in options and self.folder in (Path.home(), Path("/")):
            self.sends_folder = False
            warnings.warn(
                f"{self.folder} is not sent to the cluster; "
                "work in your project's folder, or pass here=True",
                stacklevel=3,
            )
        self.prefix = os.path.realpath(sys.prefix)
        self._uploads = [self._source(text) for text in texts(options.get("upload"))]
        self._uploads += [self._source(text) for text in texts(options.get("with_"))]
        self._uploads += project.sources if project else []
        self._sites = [str(folder) for folder in _site_folders()]
        self._exported: dict[str, str] = {}
        self._fingerprint: object = None
        self._state: object = None
        self._modules: list[Path] = []

    def refresh(self) -> bool:
        """Whether the path, the imported modules or the installed packages have changed."""
        installed = [_modified(folder) for folder in self._sites]
        if (fingerprint := (len(sys.modules), sys.path.copy(), installed)) == self._fingerprint:
            return False
        path, self._modules = self._imports()
        before, self._state, self._fingerprint = (
            self._state,
            (path, set(self._modules), installed),
            fingerprint,
        )
        return before != self._state

    def sources(self) -> list[Path]:
        """The local paths that a task gets, except the Python environment. The folder is first."""
        modules = [module.resolve() for module in self._modules]
        return [self.folder] * self.sends_folder + self._uploads + modules

    def variables(self) -> dict[str, str]:
        """The client's environment. It sends ignored modules only from folders on PYTHONPATH."""
        entries = (Path(name or self.start).resolve() for name in sys.path)
        inner = [
            str(entry)
            for entry in entries
            if self.folder in entry.parents and not any(map(entry.is_relative_to, _python_roots()))
        ]
        # A project's workers all have the variables of the first, as the forks of a local pool do.
        if not (self.project and self._exported):
            self._exported = dict(os.environ)
        variables = {"PYTHONHASHSEED": _HASH_SEED, **self._exported}
        if not inner or not self.sends_folder:
            return variables
        path = filter(None, [os.environ.get("PYTHONPATH"), *inner])
        return {**variables, "PYTHONPATH": os.pathsep.join(path)}

    def prepare(self, inputs: Path) -> list[str]:
        """Adds the worker to a task's inputs, and returns the options that send everything."""
        path, modules = self._imports()
        settings = {"version": "{}.{}".format(*sys.version_info), "path": path}
        (inputs / "python.json").write_text(json.dumps(settings), encoding="utf-8")
        # An executor in a task must not send its own worker's folder along.
        (inputs / ".magpieignore").write_text("*\n")
        places = {
            "start.py": f"{_worker.__path__[0]}/start.py",
            "worker/_magpie_worker": _worker.__path__[0],
            "worker/cloudpickle": sys.modules["cloudpickle"].__path__[0],
            **{f"modules/{module.name}": module for module in reversed(modules)},
        }
        uploads = [f"{source}:{WORK}/{CALLS}/{place}" for place, source in places.items()]
        installed = [] if self._has_image else _installed_folders()
        return flags(
            {
                "here": self.sends_folder,
                "with": installed,
                "upload": [f"{inputs}:{WORK}/{CALLS}", *uploads],
            }
        )

    def pattern(self, download: str) -> str:
        """Makes a pattern of `download` relative to /work, as the client does in a project."""
        if not os.path.isabs(download):
            start = os.path.relpath(self.start, self.folder)
            return os.path.join(re.sub(r"[*?[\\]", r"\\\g<0>", start), download)
        path = Path(download)
        # The path may reach the project through a link.
        for top in reversed((path, *path.parents)) if self.project else ():
            if os.path.realpath(top) == str(self.folder):
                return str(path.relative_to(top)) + ("/" if download.endswith("/") else "")
        return download

    def command(self) -> list[str]:
        """The beginning of a task's command."""
        python = "python3" if self._has_image else sys.executable
        # Without -B, the bytecode of the sent modules would come back as outputs.
        return [python, "-Bu", str(_WORK / CALLS / "start.py")]

    def _imports(self) -> tuple[list[str], list[Path]]:
        """The task's `sys.path`, and the imported modules that must be sent separately."""
        path, modules, roots = [], [], _python_roots()
        for entry in (Path(name or self.start).resolve() for name in sys.path):
            if self.sends_folder and entry.is_relative_to(self.folder) and CALLS not in entry.parts:
                path.append(str(_WORK / entry.relative_to(self.folder)))
            elif not any(map(entry.is_relative_to, roots)):
                modules += _imported_from(entry)
            elif not self._has_image:
                path.append(str(entry))
        # The sent modules come last, so that the environment's own copies take precedence.
        return [*path, str(_WORK / CALLS / "modules"), str(_WORK / CALLS / "worker")], modules

    def _source(self, upload: str) -> Path:
        """The SRC of `SRC:DEST`. As in the client, it is the longest prefix that exists."""
        while ":" in upload and not os.path.exists(self.start / upload):
            upload = upload.rpartition(":")[0]
        return (self.start / upload).resolve()


def _modified(folder: str) -> int | None:
    try:
        return os.stat(folder).st_mtime_ns
    except OSError:
        return None


def _site_folders() -> list[Path]:
    names = [*site.getsitepackages(), site.getusersitepackages()]
    return [Path(name).resolve() for name in names if name in sys.path]


def _python_roots() -> list[Path]:
    return [Path(sys.prefix).resolve(), Path(sys.base_prefix).resolve(), *_site_folders()]


def _installed_folders() -> list[Path]:
    """The environment and pip's folders outside it, but not the system's Python: nodes have it."""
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

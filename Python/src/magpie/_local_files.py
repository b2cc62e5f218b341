"""Notices when the caller's files are no longer those that a worker was sent."""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys
import threading
import time
from collections import Counter, OrderedDict
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from ._environment import Environment
from ._worker.protocol import Content
from ._worker.watching import Watch

_UNSENT = (".git", ".magpie", "__pycache__", ".ipynb_checkpoints")
# Folders of experiment trackers. A project sends them, but calls do not read what is logged there.
_TRACKERS = ("mlruns", "lightning_logs")
# A new worker is told about at most this many of the files that calls wrote last.
_WRITTEN_MAX = 50_000
# The minimum time between two runs of Git.
_GIT_SECONDS = 1.0
# The suffix of a task's file that was saved beside a local one.
_CONFLICT_SUFFIX = re.compile(r"\.task(\.\d+)?$")
# What the client may send although Git ignores it: modules, their libraries, translations and
# package metadata. See `PythonModules` in Sources/FileTrees.
_IMPORT_FILE = re.compile(r"\.(py|so|mo|egg-info)$|(\.so\.|\.egg-info/)[^/]*$")


class FileState(NamedTuple):
    """The version of the caller's files when a call is submitted."""

    #: Rises with each edit, and whenever the files of calls are downloaded.
    version: int
    #: The oldest version that a worker may have.
    needed: int


class LocalFiles:
    """Counts the versions of the folder, the uploads and the modules."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment
        self._lock = threading.RLock()
        #: The last change that outdated the workers, for a warning.
        self.last_changed = "the environment"
        self._ask_git_at = 0.0
        self._watch: Watch | None = None
        self._written: OrderedDict[str, tuple[int, Content]] = OrderedDict()
        self._ignored: set[str] = set()
        self._arriving: Counter[str] = Counter()
        self._version = self._last_change = self._last_edit = 0

    def now(self) -> FileState:
        with self._lock:
            self._update()
            return FileState(self._version, self._last_change)

    def since(self, start: FileState) -> FileState:
        """The state for a later call of a loop, which ignores files that other calls wrote."""
        with self._lock:
            self._update()
            return FileState(start.version, max(start.needed, self._last_edit))

    def written(self) -> dict[str, tuple[int, Content]]:
        """The files that calls have written, each with the first version that can have it."""
        with self._lock:
            return dict(self._written)

    def receive(
        self, paths: Mapping[str, Content | None], copy: Callable[[], None], version: int
    ) -> FileState:
        """Runs `copy`, which downloads `paths` from a worker whose files are at `version`.

        Returns the new local version and, as `needed`, the worker's new version.
        """
        names = {name for path in map(Path, paths) for name in (path, *path.parents)}
        arriving = Counter(str(self._environment.folder / name) for name in names)
        with self._lock:
            self._update()
            self._arriving += arriving
            for path, content in paths.items():
                if content:
                    self._written[path] = (self._version + 1, content)
                    self._written.move_to_end(path)
            while len(self._written) > _WRITTEN_MAX:
                self._written.popitem(last=False)
        try:
            copy()
        finally:
            with self._lock:
                self._update()
                self._arriving -= arriving
        with self._lock:
            is_current = version >= self._last_change
            self._version += 1
            if any(self._is_sent(self._environment.folder / path) for path in paths):
                self._last_change, self.last_changed = self._version, min(paths)
            return FileState(self._version, self._version if is_current else version)

    def close(self) -> None:
        with self._lock:
            if self._watch:
                self._watch.close()
            self._watch = None

    def _update(self) -> None:
        if not self._environment.refresh() and self._watch:
            if not (changes := self._watch.changes()) or not (edits := self._edits(changes)):
                return
            self.last_changed = edits[0]
            if any(path.endswith(("/.gitignore", "/.magpieignore")) for path in edits):
                self._begin_watch()
        else:
            self._begin_watch()
        self._version += 1
        self._last_change = self._last_edit = self._version

    def _edits(self, changes: set[str]) -> list[str]:
        paths = [path for path in changes if _CONFLICT_SUFFIX.sub("", path) not in self._arriving]
        # Git and the client name only the excluded files that exist.
        if paths and (self._environment.project or time.monotonic() >= self._ask_git_at):
            self._find_unsent()
            self._ask_git_at = time.monotonic() + _GIT_SECONDS
        return [path for path in paths if self._is_sent(Path(path))]

    def _find_unsent(self) -> None:
        if self._environment.project:
            named = set(map(str, self._environment.sources()))
            self._ignored = self._environment.project.excluded() - named
        elif self._environment.sends_folder:
            self._ignored = _ignored(self._environment.folder, self._environment.sources())

    def _begin_watch(self) -> None:
        self.close()
        self._find_unsent()
        self._watch = Watch(map(str, self._environment.sources()), self._skips, _is_log)

    def _is_sent(self, path: Path) -> bool:
        sources = self._environment.sources()
        for place in (path, *path.parents):
            if place in sources or self._skips(str(place)):
                return place in sources
        return False

    def _skips(self, path: str) -> bool:
        name = path.rpartition("/")[2]
        is_unsent = name in _UNSENT or name.startswith(".magpie-") or path in self._ignored
        is_tracker = name in _TRACKERS and self._environment.project is not None
        return is_unsent or is_tracker or path == self._environment.prefix


def _is_log(path: str) -> bool:
    for descriptor in (1, 2):
        with contextlib.suppress(OSError):
            if os.path.samestat(os.fstat(descriptor), os.stat(path)):
                return True
    return path.endswith((".log", ".out", ".err", "/log"))


def _ignored(folder: Path, sources: Sequence[Path]) -> set[str]:
    """The paths that the client certainly does not send. Omitting one only costs time."""
    words = ["git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"]
    try:
        listed = subprocess.run(words, cwd=folder, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return set()
    paths = (folder / os.fsdecode(name) for name in listed.split(b"\0") if name)
    uploads = sources[1:]
    on_path = [Path(entry).resolve() for entry in sys.path]
    return {
        str(path)
        for path in paths
        if not _IMPORT_FILE.search(str(path))
        and not os.path.exists(path / "__init__.py")
        and not any(entry.is_relative_to(path) for entry in on_path)
        and not any(map(path.is_relative_to, uploads))
        and not any(os.path.exists(place / ".magpieignore") for place in (path, *path.parents))
    }

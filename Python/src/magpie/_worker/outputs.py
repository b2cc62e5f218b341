"""Finds the files that calls write, and stages them for download by the caller."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import shutil
import stat
import sys
from collections.abc import Callable
from typing import NamedTuple

from .patterns import DownloadPattern
from .places import in_work
from .protocol import CALLS, WORK, Content
from .watching import Watch

# How many files get a notice of each kind.
_LINES_MAX = 20
# The call number for files that processes write as they exit.
_EXIT = 0
# Linux follows no more symbolic links than this in one path.
_LINKS_MAX = 40
# The suffix of a database's journal, which is downloaded with the database.
_JOURNAL = re.compile(r"-(wal|shm|journal)\Z")


class WrittenFiles:
    """Finds the paths in /work that were written or removed, and that `--download` selects."""

    def __init__(self, patterns: list[str]) -> None:
        self._patterns = list(map(DownloadPattern, patterns))
        with open("/proc/self/mounts", "rb") as mounts:
            points = (line.split()[1].replace(rb"\040", b" ") for line in mounts)
            skipped = {f"{WORK}/{CALLS}", f"{WORK}/.git", *map(os.fsdecode, points)}
        self._watch = Watch(
            [WORK] if patterns else [],
            lambda path: path in skipped or path.endswith("/__pycache__"),
        )

    def take(self) -> list[str]:
        """The paths changed since the last `take`, relative to /work, parents first."""
        if not (changes := self._watch.changes()):
            return []
        paths = changes - {WORK}
        wanted = set(filter(self._matches, paths))
        literal_paths = [pattern.literal_path for pattern in self._patterns]
        links, targets = _follow_links([*literal_paths, *filter(os.path.islink, wanted)])
        for path in paths - wanted:
            database = _JOURNAL.sub("", path)
            is_journal = database != path and os.path.isfile(database) and self._matches(database)
            if is_journal or path in links or f"{path}/".startswith(targets):
                wanted.add(path)
        return sorted(os.path.relpath(path, WORK) for path in wanted)

    def _matches(self, path: str) -> bool:
        # A removed path may have been a folder.
        is_folder = not os.path.islink(path) and not os.path.isfile(path)
        relative = path.removeprefix(f"{WORK}/")
        return any(pattern.matches(relative, is_folder) for pattern in self._patterns)


def _follow_links(paths: list[str]) -> tuple[set[str], tuple[str, ...]]:
    """The links that these paths lead through, and their targets in /work with a final slash."""
    passed: set[str] = set()
    targets = []
    for path in paths:
        links, target = _links_in(path), f"{in_work(os.path.realpath(path))}/"
        # A link to a folder above it would bring everything.
        if links and target.startswith(f"{WORK}/") and not links[0].startswith(target):
            passed.update(links)
            targets.append(target)
    return passed, tuple(targets)


def _links_in(path: str) -> list[str]:
    """The symbolic links that the kernel follows to resolve an absolute path, in order."""
    links: list[str] = []
    current, names = "/", path.split("/")
    while names and len(links) < _LINKS_MAX:
        place = os.path.normpath(os.path.join(current, names.pop(0)))
        try:
            target = os.readlink(place)
        except OSError:
            current = place
        else:
            links.append(place)
            current, names = "/", os.path.join(current, target).split("/") + names
    return links


class _Copy(NamedTuple):
    name: str
    batch: int
    size: int
    digest: bytes


class Batches:
    """Copies each call's files aside, so that the next call can run while they are fetched.

    One batch is on offer at a time, and the next one fills meanwhile.
    """

    def __init__(self, folder: str, say: Callable[[str], None]) -> None:
        self._folder = folder
        self._say = say
        self._filling = 1
        self._paths: dict[str, Content | None] = {}
        self._copies: dict[str, _Copy] = {}
        self._mapped: set[str] = set()
        self._said: dict[str, set[str]] = {}
        # The version of the caller's folder that first had each batch.
        self._fetched = {0: 0}

    def add(self, paths: list[str], call: int, version: int) -> int:
        """Copies a call's files, and returns their batch, or 0 if that is empty.

        `version` is that of the caller's folder when the call was submitted.
        """
        for path in paths:
            # A background process may remove the file.
            with contextlib.suppress(FileNotFoundError):
                self._add(path, call, version)
        if removed := [path for path in paths if not os.path.lexists(f"{WORK}/{path}")]:
            more = f" and {len(removed) - 1} more" if removed[1:] else ""
            line = (
                f"a call removed {removed[0]}{more}; removals do not come home, "
                "so later calls may find such files again"
            )
            self._say_once("removed", removed[0], line)
        return self._filling if self._paths else 0

    def add_last(self, paths: list[str]) -> None:
        """Copies the final files after all processes have exited, replacing earlier copies."""
        for path in self._mapped:
            with contextlib.suppress(OSError):
                if _digest(f"{WORK}/{path}", sys.maxsize) != self._copies[path].digest:
                    paths = [*paths, path]
        self.add(sorted(set(paths)), _EXIT, version=0)

    def note_mapped(self, files: set[str]) -> None:
        """Remembers memory-mapped files, whose writes neither inotify nor their times show."""
        for path in {file.removeprefix(f"{WORK}/") for file in files} & self._copies.keys():
            self._mapped.add(path)
            line = f"{path} is mapped into memory, so later writes arrive when its worker ends"
            self._say_once("mapped", path, line)

    def offer(self, is_last: bool = False) -> tuple[int, dict[str, Content | None]] | None:
        """Closes and returns the current batch, once the previous one has been fetched."""
        if not self._paths or not (is_last or self._filling - 1 in self._fetched):
            return None
        paths, self._paths = self._paths, {}
        self._filling += 1
        return self._filling - 1, paths

    def note_fetched(self, batch: int, version: int) -> None:
        self._fetched[batch] = version
        shutil.rmtree(f"{self._folder}/{batch}", ignore_errors=True)

    def note_written(self, files: dict[str, tuple[int, Content]]) -> None:
        """Records the files that other workers wrote, so that a conflict with one is noticed.

        They may be among this task's inputs, whose local copies the client would simply replace.
        """
        for path, (version, content) in files.items():
            # Negative batch numbers cannot collide with this worker's own.
            self._fetched[-version] = version
            self._copies.setdefault(path, _Copy(path, -version, *content))

    def _add(self, path: str, call: int, version: int) -> None:
        source = f"{WORK}/{path}"
        is_link, is_folder = os.path.islink(source), os.path.isdir(source)
        content = None
        if not is_link and not is_folder:
            if not os.path.isfile(source):
                return
            path, content = self._name(path, call, version)
        copy = f"{self._folder}/{self._filling}/{path}"
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        if os.path.islink(copy) or os.path.isfile(copy):
            os.unlink(copy)
        if is_link:
            target = in_work(os.readlink(source))
            is_inside = f"{target}/".startswith(f"{WORK}/")
            os.symlink(os.path.relpath(target, f"{source}/..") if is_inside else target, copy)
        elif is_folder:
            os.makedirs(copy, os.stat(source).st_mode | 0o700, exist_ok=True)
        else:
            shutil.copy2(source, copy)
        self._paths[path] = content

    def _say_once(self, kind: str, path: str, line: str) -> None:
        said = self._said.setdefault(kind, set())
        if path not in said and len(said) < _LINES_MAX:
            said.add(path)
            self._say(line)

    def _name(self, path: str, call: int, version: int) -> tuple[str, Content]:
        """Chooses the name under which a file is downloaded, and returns it with the content.

        A file replaces a version that it extends, or that the caller had when it submitted the
        call. Otherwise it gets a new name.
        """
        source, name = f"{WORK}/{path}", path
        earlier = self._copies.get(path)
        if earlier and earlier.batch > 0 and call == _EXIT:
            name = earlier.name
        elif earlier and self._fetched.get(earlier.batch, version + 1) > version:
            is_extended = _digest(source, earlier.size) == earlier.digest
            name = earlier.name if is_extended else f"{path}.task-{call}"
            if name != path:
                line = f"several calls wrote {path}; later versions are beside it, as {name}"
                self._say_once("clash", path, line)
        content = (size := os.path.getsize(source), _digest(source, size))
        self._copies[path] = _Copy(name, self._filling, *content)
        return name, content


def _digest(path: str, size: int) -> bytes:
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while data := file.read(min(size - file.tell(), 1 << 20)):
            digest.update(data)
    return digest.digest()


def stamp(path: str) -> tuple[int, ...] | None:
    """The size and time that a task's file shares with its local copy; `None` if it is missing."""
    try:
        status = os.lstat(path)
    except OSError:
        return None
    return (status.st_size, status.st_mtime_ns) if stat.S_ISREG(status.st_mode) else ()

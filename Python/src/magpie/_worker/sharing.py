"""Lets the workers of one node share large values from `put`, so that each is sent there once."""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
from collections.abc import Callable

from .protocol import CACHE, CACHE_VARIABLE


class SharedSnapshots:
    """Keeps snapshots in the node's cache, and links to them from the worker's own folder.

    The worker that holds a snapshot's lock asks the caller for it, and the others wait. If that
    worker dies or loses its connection, the next one gets the lock. On a node without a cache,
    each worker asks for a copy of its own.
    """

    def __init__(self, folder: str, executor: str, ask: Callable[[str], None]) -> None:
        self._folder = folder
        self._ask = ask
        self._shared: str | None = None
        self._use: int | None = None
        self._awaited: set[str] = set()
        # The locks of the snapshots that this worker has asked for.
        self._asked: dict[str, int] = {}
        os.environ.pop(CACHE_VARIABLE, None)
        if cache := next(filter(os.path.ismount, (CACHE, os.path.expanduser("~/.cache"))), None):
            with contextlib.suppress(OSError):
                self._join(f"{cache}/magpie-snapshots/{executor}")

    @property
    def is_waiting(self) -> bool:
        return bool(self._awaited)

    def expect(self, name: str) -> None:
        if self._shared:
            with contextlib.suppress(FileExistsError):
                os.symlink(f"{self._shared}/{name}", f"{self._folder}/{name}")
        self._awaited.add(name)

    def advance(self, is_connected: bool) -> None:
        """Notes the snapshots that have arrived, and asks for those that no other worker has."""
        for name in list(self._awaited):
            if os.path.exists(f"{self._folder}/{name}"):
                self._awaited.remove(name)
                self._release(name)
            elif is_connected and name not in self._asked:
                self._claim(name)

    def release_all(self) -> None:
        """Gives up the open requests, whose connection has ended."""
        for name in list(self._asked):
            self._release(name)

    def forget(self, name: str) -> None:
        """Deletes a large argument; no call of any worker needs a snapshot by then."""
        self._awaited.discard(name)
        self._release(name)
        path = os.path.realpath(link := f"{self._folder}/{name}")
        for each in (link, path, f"{path}.lock", f"{path}.draft"):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(each)

    def close_in_fork(self) -> None:
        for descriptor in self._asked.values():
            os.close(descriptor)
        if self._use is not None:
            os.close(self._use)

    def leave(self) -> None:
        if self._shared and self._use is not None:
            os.close(self._use)
            _remove_unused(os.path.dirname(self._shared))

    def _join(self, shared: str) -> None:
        os.makedirs(top := os.path.dirname(shared), exist_ok=True)
        _remove_unused(top)
        # Another worker may remove the folder until this one has locked it.
        while not self._shared:
            with contextlib.suppress(FileExistsError):
                os.mkdir(shared, 0o700)
            with contextlib.suppress(FileNotFoundError):
                use = os.open(shared, os.O_RDONLY)
                fcntl.flock(use, fcntl.LOCK_SH)
                if os.fstat(use).st_nlink:
                    self._shared, self._use = shared, use
                else:
                    os.close(use)

    def _claim(self, name: str) -> None:
        path = os.path.realpath(f"{self._folder}/{name}")
        # The user's call may have emptied the cache.
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if (lock := _try_lock(f"{path}.lock", os.O_CREAT)) is not None:
            self._asked[name] = lock
            if not os.path.exists(path):
                self._ask(name)

    def _release(self, name: str) -> None:
        if name in self._asked:
            os.close(self._asked.pop(name))


def _try_lock(path: str, flags: int = 0) -> int | None:
    descriptor = os.open(path, os.O_RDONLY | flags, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        return None
    return descriptor


def _remove_unused(top: str) -> None:
    """Removes the folders of executors that have no worker on this node, also after a crash."""
    with contextlib.suppress(OSError):
        for name in os.listdir(top):
            if (lock := _try_lock(f"{top}/{name}")) is not None:
                shutil.rmtree(f"{top}/{name}", ignore_errors=True)
                os.close(lock)

"""The processes that wait for calls."""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Callable

from .preloading import Imports, Preloader
from .process import Process
from .protocol import Settings

# After a fork, each page that the worker writes is copied. Forking several at once shares the cost.
_SPARES_MAX = 12
# Spares are made only after calls this short. After a longer one the cost of a fork is negligible,
# and its process must exit first, since the next call may need its memory or its GPU.
_QUICK_SECONDS = 0.01
# Each process that waits for its threads holds memory.
_LINGERING_MAX = 8


class Forks:
    """One reused process, and some that make one call each. Each first calls `prepare`."""

    def __init__(self, folder: str, settings: Settings, prepare: Callable[[], None]) -> None:
        self._folder = folder
        self._settings = settings
        self._prepare = prepare
        self._preloader = Preloader()
        # The waiting processes, by whether they are for calls that need a fresh process.
        self._ready: dict[bool, deque[Process]] = {True: deque(), False: deque()}
        self._exiting: list[Process] = []
        self._lingering: list[Process] = []
        self._quick_count = 0

    def has_capacity(self) -> bool:
        """Whether a call can begin beside the processes that wait for their threads."""
        if not self._lingering:
            return True
        self._lingering = [process for process in self._lingering if not process.has_exited()]
        holds_gpu = any(process.has_gpu() for process in self._lingering)
        return len(self._lingering) < _LINGERING_MAX and not holds_gpu

    def next(self, is_fresh: bool) -> Process:
        ready = self._ready[is_fresh]
        while ready and ready[0].has_exited():
            ready.popleft().close()
        if not ready:
            self._fork(is_fresh)
        return ready[0]

    def replace(self, is_fresh: bool, imports: Imports | None, seconds: float) -> None:
        """Replaces a process after its last call, which took `seconds` and made `imports`."""
        ready = self._ready[is_fresh]
        used = self._dismiss(ready)
        self._quick_count = self._quick_count + 1 if is_fresh and seconds < _QUICK_SECONDS else 0
        if used.lingers:
            self._lingering.append(used)
        elif not self._quick_count:
            used.wait()
        if imports and self._preloader.load(*imports):
            while ready:
                self._dismiss(ready)
        if not ready:
            self._reap()
            for _ in range(min(self._quick_count + 1, _SPARES_MAX)):
                self._fork(is_fresh)

    def end(self) -> bool:
        """Tells all processes to exit, and returns whether they have."""
        for ready in self._ready.values():
            while ready:
                self._dismiss(ready)
        self._reap()
        return not self._exiting

    def _dismiss(self, ready: deque[Process]) -> Process:
        self._exiting.append(process := ready.popleft())
        process.close()
        return process

    def _reap(self) -> None:
        self._exiting = [process for process in self._exiting if not process.has_exited()]

    def _fork(self, is_fresh: bool) -> None:
        calls_max = 1 if is_fresh else self._settings["calls_per_process"] or sys.maxsize
        initializer = self._settings["initializer"]
        process = Process(self._folder, initializer, calls_max, self._preloader, self._prepare_fork)
        self._ready[is_fresh].append(process)

    def _prepare_fork(self) -> None:
        for ready in self._ready.values():
            for process in ready:
                process.close()
        self._prepare()

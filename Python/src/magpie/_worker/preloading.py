"""Imports into the worker what a fork has imported, so that later forks start with it."""

from __future__ import annotations

import contextlib
import gc
import importlib
import os
import signal
import site
import sys
import warnings
from collections.abc import Callable
from types import FrameType
from typing import Any

from .threads import has_had_threads, threads_of

_LIBRARY = os.path.dirname(os.__file__)
_GPUS = ("/dev/nvidia", "/dev/kfd", "/dev/dri/", "/dev/dxg")
# jemalloc, which PyArrow and so pandas load, works in a fork without this thread.
_DISPENSABLE_THREAD = "jemalloc_bg_thd"
# The time limit for a trial fork, which a library's fork handler can block.
_FORK_SECONDS_MAX = 10

# The installed modules that a fork has imported, and whether it has had threads.
Imports = tuple[list[str], bool]


class Preloader:
    """Imports only installed modules. The user's own run anew in each fork, as in a new Python."""

    def __init__(self) -> None:
        self._installed = (_LIBRARY, *site.getsitepackages(), site.getusersitepackages())
        self._count = len(sys.modules)
        self._tried: set[str] = set()
        self._refused: list[set[str]] = []
        self._generators: list[Any] = []
        self._has_set_variables = False
        self._putenv, os.putenv = os.putenv, self._note_variable

    def load(self, names: list[str], had_threads: bool) -> bool:
        """In the worker: imports what a fork has reported. Returns whether any was new."""
        if not (names := [name for name in names if name not in self._tried]):
            return False
        if any(refused <= self._tried.union(names) for refused in self._refused):
            return False
        if had_threads and not _can_fork_after(names):
            self._refused.append(set(names))
            return False
        self._tried.update(names)
        _import(names)
        if random := sys.modules.get("random"):
            self._generators += [
                found
                for found in gc.get_objects()
                if type(found) is random.Random and found is not random.random.__self__
            ]
        warnings.filterwarnings("ignore", category=DeprecationWarning, module=__package__ or "")
        self._count = len(sys.modules)
        gc.freeze()
        return True

    def reseed(self) -> None:
        """In a fork: reseeds the random generators, so that forks draw different numbers."""
        for generator in self._generators:
            generator.seed()
        if numpy := sys.modules.get("numpy.random"):
            numpy.seed(memoryview(os.urandom(16)).cast("I").tolist())
        if torch := sys.modules.get("torch"):
            torch.default_generator.seed()

    def imported(self) -> Imports | None:
        """In a fork: the modules to report."""
        # A variable such as OMP_NUM_THREADS counts only if it is set before the import.
        if len(sys.modules) == self._count or self._has_set_variables or has_gpu(os.getpid()):
            return None
        names = [
            name
            for name, module in list(sys.modules.items())[self._count :]
            if str(getattr(module, "__dict__", {}).get("__file__")).startswith(self._installed)
        ]
        return (names, has_had_threads()) if names else None

    def _note_variable(self, name: Any, value: Any, /) -> None:
        frame: FrameType | None = sys._getframe(1)
        while frame and frame.f_globals.get("__name__") in ("os", "collections.abc"):
            frame = frame.f_back
        if frame and not frame.f_code.co_filename.startswith(self._installed):
            self._has_set_variables |= frame.f_globals.get("__package__") != __package__
        self._putenv(name, value)


def has_gpu(pid: int) -> bool:
    """Whether a process has opened a GPU, which does not work in its forks."""
    with contextlib.suppress(OSError):
        for name in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/fd/{name}").startswith(_GPUS):
                    return True
    return False


def _import(names: list[str]) -> None:
    for name in names:
        # The next fork that needs the module raises the error itself.
        with contextlib.suppress(Exception, SystemExit):
            importlib.import_module(name)


def _can_fork_after(names: list[str]) -> bool:
    """Whether these imports leave no thread that a fork would wait for in vain.

    An import cannot be undone, so a separate process tries them. It forks before it counts its
    threads, since a library such as OpenBLAS ends them at a fork, and restarts them on demand.
    """

    def trial() -> bool:
        for descriptor in (1, 2):
            os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)
        _import(names)
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
        signal.alarm(_FORK_SECONDS_MAX)
        if not _is_true_in_fork(lambda: True):
            return False
        return sum(thread.name != _DISPENSABLE_THREAD for thread in threads_of(os.getpid())) == 1

    return _is_true_in_fork(trial)


def _is_true_in_fork(check: Callable[[], bool]) -> bool:
    try:
        pid = os.fork()
    except OSError:
        return False
    if pid == 0:
        try:
            os._exit(0 if check() else 1)
        finally:
            os._exit(1)
    return os.waitpid(pid, 0)[1] == 0

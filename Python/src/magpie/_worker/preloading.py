"""Spares each fresh fork the imports that an earlier one has made."""

import contextlib
import gc
import importlib
import os
import site
import sys
import threading
import warnings
from types import FrameType
from typing import Any

_LIBRARY = os.path.dirname(os.__file__)
_GPUS = ("/dev/nvidia", "/dev/kfd", "/dev/dri/", "/dev/dxg")


class Preloader:
    """Imports only installed modules. The user's own run anew in each fork, as in a new Python."""

    def __init__(self) -> None:
        self._installed = (_LIBRARY, *site.getsitepackages(), site.getusersitepackages())
        self._count = len(sys.modules)
        self._tried: set[str] = set()
        self._generators: list[Any] = []
        self._has_set_variables = False
        self._putenv, os.putenv = os.putenv, self._note_variable

    def load(self, names: list[str]) -> bool:
        """In the worker: imports what a fork has reported. Returns whether any was new."""
        if not (names := [name for name in names if name not in self._tried]):
            return False
        self._tried.update(names)
        for name in names:
            # The next fork that needs the module meets the error itself.
            with contextlib.suppress(Exception, SystemExit):
                importlib.import_module(name)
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
        """In a fork: keeps it from drawing the same numbers as all others."""
        for generator in self._generators:
            generator.seed()
        if numpy := sys.modules.get("numpy.random"):
            numpy.seed(memoryview(os.urandom(16)).cast("I").tolist())
        if torch := sys.modules.get("torch"):
            torch.default_generator.seed()

    def imported(self) -> list[str]:
        """In a fork: the modules to report."""
        # A variable such as OMP_NUM_THREADS counts only if it is set before the import.
        if len(sys.modules) == self._count or self._has_set_variables or not _can_fork():
            return []
        return [
            name
            for name, module in list(sys.modules.items())[self._count :]
            if str(getattr(module, "__dict__", {}).get("__file__")).startswith(self._installed)
        ]

    def _note_variable(self, name: Any, value: Any, /) -> None:
        frame: FrameType | None = sys._getframe(1)
        while frame and frame.f_globals.get("__name__") in ("os", "collections.abc"):
            frame = frame.f_back
        if frame and not frame.f_code.co_filename.startswith(self._installed):
            self._has_set_variables |= frame.f_globals.get("__package__") != __package__
        self._putenv(name, value)


def _can_fork() -> bool:
    """An import may have started a thread or opened a GPU, and neither works in a fork."""
    files = (os.path.realpath(f"/proc/self/fd/{name}") for name in os.listdir("/proc/self/fd"))
    return threading.active_count() == 1 and not any(file.startswith(_GPUS) for file in files)

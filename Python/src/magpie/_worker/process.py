"""A fork of the worker that makes calls, so that a crash fails only one call."""

from __future__ import annotations

import atexit
import contextlib
import gc
import marshal
import os
import pickle
import traceback
from collections.abc import Callable
from typing import Any

from .calling import CallMaker
from .exiting import finalize, join_threads
from .preloading import Imports, Preloader, has_gpu
from .protocol import RESULTS, Ending, Outcome, PackedCall

_SIZE_BYTES = 8


class Process:
    """Makes `calls_max` calls, one at a time, and exits. The fork first calls `prepare`."""

    def __init__(
        self,
        folder: str,
        initializer: PackedCall | None,
        calls_max: int,
        preloader: Preloader,
        prepare: Callable[[], None],
    ) -> None:
        self.calls_left = calls_max
        #: Whether threads keep the process from exiting after its last call.
        self.lingers = False
        self._status: int | None = None
        calls, self._calls = os.pipe()
        #: Readable when the call has ended.
        self.outcomes, outcomes = os.pipe()
        maker = CallMaker(folder, initializer)
        self._pid = os.fork()
        if self._pid == 0:
            try:
                self.close()
                prepare()
                atexit._clear()
                # Freeze the existing objects, so that `finalize` scans only those of the calls.
                gc.freeze()
                preloader.reseed()
                self._serve(calls, outcomes, f"{folder}/{RESULTS}", maker, preloader)
                os._exit(0)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(1)
        os.close(calls)
        os.close(outcomes)

    def begin(self, number: int, call: bytes) -> None:
        self.calls_left -= 1
        # `outcome` reports a process that has died.
        with contextlib.suppress(BrokenPipeError):
            _write(self._calls, (number, call))

    def outcome(self) -> tuple[Outcome, Imports | None]:
        """How the call ended, and the modules to preload."""
        if self._status is not None:
            # The process has exited, but its children may hold the pipe open.
            os.set_blocking(self.outcomes, False)
        try:
            outcome, imports, self.lingers = _read(self.outcomes)
        except (EOFError, BlockingIOError):
            self.calls_left = 0
            return (Ending.CRASHED, pickle.dumps(self.wait()), ""), None
        return outcome, imports

    def has_gpu(self) -> bool:
        return has_gpu(self._pid)

    def mapped_files(self) -> set[str]:
        """The files that the process has mapped shared and writable."""
        with contextlib.suppress(OSError), open(f"/proc/{self._pid}/maps", "rb") as maps:
            return {os.fsdecode(line[:-1].split(None, 5)[-1]) for line in maps if b" rw-s " in line}
        return set()

    def has_exited(self) -> bool:
        if self._status is None and (found := os.waitpid(self._pid, os.WNOHANG))[0]:
            self._status = found[1]
        return self._status is not None

    def wait(self) -> int:
        """The exit code, or minus the signal."""
        if self._status is None:
            self._status = os.waitpid(self._pid, 0)[1]
        return os.waitstatus_to_exitcode(self._status)

    def signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.kill(self._pid, number)

    def close(self) -> None:
        """Closes the pipes, which makes a process that waits for a call exit."""
        os.close(self._calls)
        os.close(self.outcomes)

    def _serve(
        self, calls: int, outcomes: int, results: str, maker: CallMaker, preloader: Preloader
    ) -> None:
        while self.calls_left:
            try:
                number, data = _read(calls)
            except EOFError:
                join_threads(exit_code=0)
                return finalize()
            self.calls_left -= 1
            call, index = marshal.loads(data)
            if index is not None:
                os.environ["MAGPIE_ARRAY_INDEX"] = str(index)
            outcome = maker.make(call, f"{results}/{number}")
            if self.calls_left:
                _write(outcomes, (outcome, None, False))
            else:
                self._finish(outcomes, outcome, preloader.imported())

    def _finish(self, outcomes: int, outcome: Outcome, imports: Imports | None) -> None:
        """Runs the exit steps, then sends the last outcome; earlier if threads delay the exit."""

        def linger() -> None:
            self.lingers = True
            _write(outcomes, (outcome, imports, True))

        join_threads(exit_code=0, when_slow=linger)
        finalize()
        if not self.lingers:
            _write(outcomes, (outcome, imports, False))


def _write(pipe: int, message: Any) -> None:
    data = marshal.dumps(message)
    data = len(data).to_bytes(_SIZE_BYTES, "little") + data
    while data:
        data = data[os.write(pipe, data) :]


def _read(pipe: int) -> Any:
    # A pipe holds one message at a time, and its first bytes are written atomically.
    data = os.read(pipe, 448)
    size = _SIZE_BYTES + int.from_bytes(data[:_SIZE_BYTES], "little")
    while len(data) < size:
        if not (more := os.read(pipe, size - len(data))):
            raise EOFError
        data += more
    return marshal.loads(data[_SIZE_BYTES:])

"""Wakes a thread that waits in `poll`."""

import ctypes
import os
import sys
import weakref

_COUNTER_BYTES = 8


class Wakeup:
    """An eventfd. With a pipe's two descriptors, 256 workers would near the usual limit of 1024."""

    def __init__(self) -> None:
        #: Readable from `set` until `clear`.
        self.descriptor = _eventfd()
        self._is_set = False
        weakref.finalize(self, os.close, self.descriptor).atexit = False  # type: ignore[misc]

    def set(self) -> None:
        """Wakes the waiting thread. Any thread may call this."""
        if not self._is_set:
            self._is_set = True
            os.write(self.descriptor, (1).to_bytes(_COUNTER_BYTES, sys.byteorder))

    def clear(self) -> None:
        """Resets the wakeup. Call this only after `poll` has found the descriptor readable."""
        os.read(self.descriptor, _COUNTER_BYTES)
        self._is_set = False


def _eventfd() -> int:
    """Creates an eventfd through libc, since Python 3.9 lacks `os.eventfd`."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).eventfd(0, os.O_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor

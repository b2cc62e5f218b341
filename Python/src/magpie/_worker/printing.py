"""Forwards what calls print."""

import contextlib
import os
from collections.abc import Callable

# At least what a pipe holds, so that one read empties it.
_READ_BYTES = 1 << 16


class Stream:
    """A pipe whose bytes go to the task's log, and in whole lines to the caller."""

    def __init__(self, descriptor: int, send: Callable[[str, bytes], None]) -> None:
        self._descriptor = descriptor
        self._send = send
        self._name = "stdout" if descriptor == 1 else "stderr"
        self._partial_line = b""
        self._is_stale = False
        self.reader, self._writer = os.pipe()

    def redirect(self) -> None:
        """In a fork: redirects the stream into the pipe."""
        os.dup2(self._writer, self._descriptor)

    def read(self) -> None:
        data = rest = os.read(self.reader, _READ_BYTES)
        with contextlib.suppress(OSError):
            while rest:
                rest = rest[os.write(self._descriptor, rest) :]
        lines, end, self._partial_line = (self._partial_line + data).rpartition(b"\n")
        if end:
            self._send(self._name, lines + end)
            self._is_stale = False
        if len(self._partial_line) >= _READ_BYTES:
            self.flush()

    def flush_if_stale(self) -> None:
        """Sends a line that has been incomplete since the last check, such as a progress bar."""
        if self._is_stale:
            self.flush()
        self._is_stale = bool(self._partial_line)

    def flush(self) -> None:
        if self._partial_line:
            self._send(self._name, self._partial_line)
            self._partial_line = b""

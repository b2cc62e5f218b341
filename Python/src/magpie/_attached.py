"""A `client run` that stays attached to its task."""

from __future__ import annotations

import codecs
import os
import selectors
from collections.abc import Sequence
from typing import Any

from ._processes import show, spawn
from .client import Client

# How much of the client's standard error is kept for error messages.
_ERRORS_CHARACTERS_MAX = 4096


class AttachedRun:
    """Passes the task's output on to `sys.stdout` and `sys.stderr`, where a notebook shows it.

    The thread that creates the run must call `poll` until that returns False.
    """

    def __init__(self, client: Client, arguments: Sequence[str], **options: Any) -> None:
        #: Set when the cluster has accepted the task.
        self.task_id: str | None = None
        #: The last part of the client's standard error.
        self.errors = ""
        self.exit_code: int | None = None
        id_reader, id_writer = os.pipe()
        try:
            self._process = spawn(
                client.command_line("run", f"--id-file=/dev/fd/{id_writer}", *arguments),
                pass_fds=[id_writer],
                **options,
            )
        except BaseException:
            os.close(id_reader)
            raise
        finally:
            os.close(id_writer)
        assert self._process.stdout and self._process.stderr
        self._pipes = {
            "id": os.fdopen(id_reader, "rb"),
            "stdout": self._process.stdout,
            "stderr": self._process.stderr,
        }
        self._selector = selectors.PollSelector()
        for name, pipe in self._pipes.items():
            decoder = codecs.getincrementaldecoder("utf-8")("replace")
            self._selector.register(pipe, selectors.EVENT_READ, (name, decoder))

    def poll(self, seconds: float) -> bool:
        """Waits for output, and passes it on. Returns False when the client has exited."""
        for key, _ in self._selector.select(seconds):
            name, decoder = key.data
            data = os.read(key.fd, 1 << 16)
            if data:
                self._take(name, decoder.decode(data))
            else:
                self._selector.unregister(key.fileobj)
                self._pipes[name].close()
        if self._selector.get_map():
            return True
        self.exit_code = self._process.wait()
        return False

    def terminate(self) -> None:
        """Sends SIGTERM to the client, which stops its upload or forwards the signal."""
        self._process.terminate()

    def _take(self, name: str, text: str) -> None:
        if name == "id":
            self.task_id = text.strip()
            return
        if name == "stderr":
            self.errors = (self.errors + text)[-_ERRORS_CHARACTERS_MAX:]
        show(text, name)

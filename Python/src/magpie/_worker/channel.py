"""Messages and files over a socket, without blocking."""

from __future__ import annotations

import os
import pickle
import select
import socket
import struct
from collections import deque
from collections.abc import Iterator
from typing import Any

Message = tuple[Any, ...]

# The size of a frame, and whether it is a piece of a file.
_HEADER = struct.Struct("<Q?")
_PIECE_BYTES = 256 << 10


class Channel:
    """Files arrive in `folder` before any later message. A disconnect raises `ConnectionError`."""

    def __init__(self, connection: socket.socket, folder: str) -> None:
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = connection
        self._folder = folder
        self._queued: deque[list[Message] | Iterator[bytes]] = deque()
        self._outgoing = memoryview(b"")
        self._incoming = bytearray()

    @property
    def events(self) -> int:
        """What to poll for."""
        return select.POLLIN | (select.POLLOUT if self._outgoing else 0)

    @property
    def has_queued(self) -> bool:
        return bool(self._queued)

    def send(self, message: Message) -> None:
        """Queues a message for `flush`."""
        if self._queued and isinstance(last := self._queued[-1], list):
            last.append(message)
        else:
            self._queued.append([message])

    def send_file(self, path: str) -> None:
        self._queued.append(_pieces(path))

    def flush(self) -> None:
        """Writes as much as the socket takes."""
        while self._outgoing or self._queued:
            if not self._outgoing:
                self._outgoing = memoryview(self._next_frame())
            try:
                count = self.socket.send(self._outgoing, socket.MSG_NOSIGNAL)
            except BlockingIOError:
                return
            self._outgoing = self._outgoing[count:]

    def receive(self) -> list[Message]:
        """Reads once from a socket that is readable."""
        if not (data := self.socket.recv(_PIECE_BYTES)):
            raise ConnectionResetError
        self._incoming += data
        messages = []
        while len(self._incoming) >= _HEADER.size:
            size, is_piece = _HEADER.unpack_from(self._incoming)
            if len(self._incoming) < (end := _HEADER.size + size):
                break
            content = pickle.loads(self._incoming[_HEADER.size : end])
            del self._incoming[:end]
            if is_piece:
                self._store(*content)
            else:
                messages += content
        return messages

    def _next_frame(self) -> bytes:
        first = self._queued[0]
        if isinstance(first, list):
            return _frame(self._queued.popleft(), is_piece=False)
        if not (frame := next(first, b"")):
            self._queued.popleft()
        return frame

    def _store(self, name: str, offset: int, data: bytes) -> None:
        # A call may have mapped an earlier copy, so that is replaced and not overwritten.
        # The name of a shared snapshot is a link to its place.
        path = os.path.realpath(os.path.join(self._folder, os.path.basename(name)))
        with open(f"{path}.draft", "ab" if offset else "wb") as file:
            file.write(data)
        if len(data) < _PIECE_BYTES:
            os.replace(file.name, path)


def _frame(content: object, is_piece: bool) -> bytes:
    data = pickle.dumps(content)
    return _HEADER.pack(len(data), is_piece) + data


def _pieces(path: str) -> Iterator[bytes]:
    with open(path, "rb", buffering=0) as file:
        for offset in range(0, os.fstat(file.fileno()).st_size + 1, _PIECE_BYTES):
            data = os.pread(file.fileno(), _PIECE_BYTES, offset)
            yield _frame((os.path.basename(path), offset, data), is_piece=True)

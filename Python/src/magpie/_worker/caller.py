"""The worker's end of the connection to its caller."""

from __future__ import annotations

import contextlib
import hmac
import os
import pickle
import select
import socket
import time
from collections import deque
from collections.abc import Callable
from typing import Any

from .channel import Channel, Message
from .protocol import RESULTS, SNAPSHOT, TOKEN_BYTES, UNSENT, Order, Report, proof

# The limit on unauthenticated connections. One more closes the oldest.
_HANDSHAKES_MAX = 16
# With this many bytes unconfirmed, a connected worker waits for its caller.
_BACKLOG_BYTES_MAX = 16 << 20


class Caller:
    """Keeps each report until it is confirmed, and repeats it on the next connection."""

    def __init__(
        self,
        listener: socket.socket,
        secret: bytes,
        folder: str,
        held: Callable[[], list[int]],
        disconnected: Callable[[], None],
    ) -> None:
        #: The worker registers its own descriptors here too.
        self.poll = select.poll()
        self.poll.register(listener, select.POLLIN)
        self.channel: Channel | None = None
        self.heard_at = time.monotonic()
        self._listener = listener
        self._secret = secret
        self._folder = folder
        self._held = held
        self._disconnected = disconnected
        self._handshakes: dict[int, _Handshake] = {}
        self._serial = 0
        self._backlog: deque[tuple[Message, str | None, int]] = deque()
        self._backlog_bytes = 0

    @property
    def is_behind(self) -> bool:
        return self._backlog_bytes > _BACKLOG_BYTES_MAX

    def report(self, *fields: Any, content: bytes | str = b"") -> None:
        """Queues a report.

        `content` is its payload, to count its size, or the name of a result file to send first.
        """
        self._serial += 1
        message = (self._serial, *fields)
        path = f"{self._folder}/{RESULTS}/{content}" if isinstance(content, str) else None
        size = os.path.getsize(path) if path else len(content)
        self._backlog.append((message, path, size))
        self._backlog_bytes += size
        self._send(message, path)

    def flush(self) -> None:
        if self.channel:
            try:
                self.channel.flush()
                self.poll.modify(self.channel.socket, self.channel.events)
            except ConnectionError:
                self._disconnect()

    def handle(self, descriptor: int, events: int) -> list[Message]:
        """Handles an event of `poll`, and returns the caller's orders."""
        if self.channel and descriptor == self.channel.socket.fileno():
            self.heard_at = time.monotonic()
            if events != select.POLLOUT:
                return self._receive(self.channel)
            self.flush()
        elif descriptor in self._handshakes:
            self._advance_handshake(self._handshakes[descriptor])
        elif descriptor == self._listener.fileno():
            self._accept()
        return []

    def close_in_fork(self) -> None:
        # Close only the descriptors, to avoid copying the objects' pages. A fork never frees them.
        os.close(self._listener.fileno())
        for descriptor in self._handshakes:
            os.close(descriptor)
        if self.channel:
            os.close(self.channel.socket.fileno())

    def save(self) -> None:
        """Saves the unconfirmed reports among the task's outputs."""
        if messages := [message for message, _, _ in self._backlog if message[1] != Report.ALIVE]:
            path = f"{self._folder}/{RESULTS}/{UNSENT}"
            with open(f"{path}.draft", "wb") as file:
                pickle.dump(messages, file)
            os.replace(file.name, path)

    def _receive(self, channel: Channel) -> list[Message]:
        try:
            orders = channel.receive()
        except ConnectionError:
            self._disconnect()
            return []
        for order in orders:
            while (
                order[0] == Order.CONFIRM and self._backlog and self._backlog[0][0][0] <= order[1]
            ):
                _, path, size = self._backlog.popleft()
                self._backlog_bytes -= size
                if path:
                    os.unlink(path)
        return orders

    def _send(self, message: Message, path: str | None) -> None:
        if self.channel:
            if path:
                self.channel.send_file(path)
            self.channel.send(message)

    def _accept(self) -> None:
        with contextlib.suppress(ConnectionError):
            connection, _ = self._listener.accept()
            self._handshakes[connection.fileno()] = _Handshake(connection, self._secret)
            self.poll.register(connection, select.POLLIN)
        if len(self._handshakes) > _HANDSHAKES_MAX:
            self._close(next(iter(self._handshakes.values())).socket)

    def _advance_handshake(self, handshake: _Handshake) -> None:
        try:
            if not (nonce := handshake.advance()):
                return
        except OSError:
            return self._close(handshake.socket)
        del self._handshakes[handshake.socket.fileno()]
        self._disconnect()
        self.channel = Channel(handshake.socket, self._folder)
        self.heard_at = time.monotonic()
        for message, path, _ in self._backlog:
            self._send(message, path)
        attempt = (os.environ["MAGPIE_NODE_NAME"], os.environ["MAGPIE_FENCING_TOKEN"])
        names = os.listdir(self._folder)
        snapshots = [name for name in names if name.startswith(SNAPSHOT) and "." not in name]
        self.report(Report.READY, nonce, self._held(), *attempt, snapshots)

    def _disconnect(self) -> None:
        if self.channel:
            self._close(self.channel.socket)
        self.channel = None
        self._disconnected()

    def _close(self, connection: socket.socket) -> None:
        self._handshakes.pop(connection.fileno(), None)
        self.poll.unregister(connection)
        connection.close()


class _Handshake:
    """The caller sends a nonce, gets the worker's nonce and proof, and sends its own proof."""

    # The prefix of each nonce, so that the caller notices a new attempt of the task.
    _INSTANCE = os.urandom(TOKEN_BYTES // 2)

    def __init__(self, connection: socket.socket, secret: bytes) -> None:
        connection.setblocking(False)
        self.socket = connection
        self._secret = secret
        self._nonce = self._INSTANCE + os.urandom(TOKEN_BYTES // 2)
        self._received = b""

    def advance(self) -> bytes | None:
        """Returns the caller's nonce once it has proved the secret."""
        if not (data := self.socket.recv(TOKEN_BYTES - len(self._received) % TOKEN_BYTES)):
            raise ConnectionResetError
        self._received += data
        nonce, given = self._received[:TOKEN_BYTES], self._received[TOKEN_BYTES:]
        if len(self._received) == TOKEN_BYTES:
            self.socket.send(self._nonce + proof(self._secret, b"worker", nonce + self._nonce))
        if len(given) < TOKEN_BYTES:
            return None
        if not hmac.compare_digest(given, proof(self._secret, b"caller", nonce + self._nonce)):
            raise ConnectionRefusedError
        return nonce

"""The task of a standing worker, and the connection to it."""

from __future__ import annotations

import contextlib
import hmac
import os
import secrets
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

from ._cluster import Abandoned, Cluster, Wanted
from ._spawner import Child
from ._storing import StoredObject
from ._worker.protocol import CALLS, TOKEN_BYTES, proof
from ._workspace import Workspace
from .client import Task
from .errors import ClientError

# The worker's port is below the ephemeral range, since the task may be on the host network.
_PORTS = range(20000, 32768)
_POLL_SECONDS = 0.05


class WorkerTask:
    """Runs `client` for one worker, on that worker's thread."""

    def __init__(self, cluster: Cluster, workspace: Workspace) -> None:
        self.id = ""
        #: The worker's large results arrive here.
        self.folder = workspace.new_folder()
        self._cluster = cluster
        self._workspace = workspace
        self._label = f"--label={cluster.label}={self.folder.name}"
        self._secret = os.urandom(TOKEN_BYTES)
        self._port = secrets.choice(_PORTS)
        self._forward: Child | None = None
        self._local_port = 0

    def submit(self, name: str, objects: set[StoredObject], wanted: Wanted) -> None:
        def attempt() -> tuple[str, list[str]]:
            options = self._workspace.process_options()
            try:
                return self._cluster.capture(*words, wanted=wanted, **options)
            except (ClientError, Abandoned):
                # The node may have accepted the task despite the error.
                self.cancel()
                raise

        inputs = self.folder / "inputs"
        arguments = self._workspace.worker_arguments(inputs, name, objects, self._secret)
        words = ["run", "--detach", self._label, *arguments, str(self._port)]
        output, notices = self._cluster.with_retries(attempt, wanted)
        self.id = output.strip()
        self._show(notices)
        # A worker's outputs need not be kept after its end. If this fails, they only stay longer.
        with contextlib.suppress(ClientError):
            self._cluster.run("discard", self.id, stderr=subprocess.DEVNULL)
        shutil.rmtree(inputs)

    def connect(self, nonce: bytes, waiting: Callable[[], None]) -> tuple[socket.socket, bytes]:
        """Returns a connection whose ends have proved the secret, and the worker's instance.

        Calls `waiting` while there is no answer. Raises `ConnectionError`, or what that raises.
        """
        with contextlib.ExitStack() as stack:
            connection = stack.enter_context(socket.create_connection(self._address()))
            connection.settimeout(_POLL_SECONDS)
            connection.sendall(nonce)
            answer = b""
            while len(answer) < 2 * TOKEN_BYTES:
                try:
                    answer += (data := connection.recv(2 * TOKEN_BYTES - len(answer)))
                except socket.timeout:
                    waiting()
                    continue
                if not data:
                    raise ConnectionResetError
            other, given = answer[:TOKEN_BYTES], answer[TOKEN_BYTES:]
            if not hmac.compare_digest(given, proof(self._secret, b"worker", nonce + other)):
                raise ConnectionRefusedError
            connection.sendall(proof(self._secret, b"caller", nonce + other))
            stack.pop_all()
        return connection, other[: TOKEN_BYTES // 2]

    def status(self, wanted: Wanted) -> Task:
        return self._cluster.status(self.id, wanted)

    def peek(self) -> Task:
        return self._cluster.peek(self.id)

    def copy(self, path: str, into: Path, wanted: Wanted) -> None:
        """Fetches the content of one of the worker's own folders."""
        self._cluster.ask("cp", f"{self.id}:{CALLS}/{path}/.", ".", wanted=wanted, cwd=into)

    def copy_home(self) -> None:
        """Fetches what the worker, which has ended, wrote in its home."""
        if not self._workspace.is_project:
            return
        try:
            self._cluster.run("cp", f"{self.id}:~", **self._workspace.process_options())
        except ClientError as error:
            if " has no file " not in str(error):
                self._cluster.say_once(str(error))

    def errors(self, was_unreached: bool = False) -> str:
        """The end of the task's log or, if it was never reached, of `client forward`'s errors."""
        with contextlib.suppress(ClientError, OSError):
            if was_unreached:
                return "".join((self.folder / "forward").read_text().splitlines(True)[-2:])
            return self._cluster.run("logs", "--tail=20", self.id, stderr=subprocess.STDOUT)
        return ""

    def tell_lookups(self) -> None:
        """Names what the worker has looked for in its home, if that stayed here."""
        if self._workspace.is_project:
            # The task may be gone, or its node out of reach.
            with contextlib.suppress(ClientError):
                options = self._workspace.process_options()
                self._cluster.run("status", "--lookups", self.id, **options)

    def cancel(self) -> bool:
        try:
            self._cluster.run("cancel", self._label, stderr=subprocess.DEVNULL)
        except ClientError:
            return False
        return True

    def kill(self) -> None:
        with contextlib.suppress(ClientError):
            self._cluster.run("kill", "--signal=KILL", self.id, stderr=subprocess.DEVNULL)

    def close(self) -> None:
        if self._forward:
            self._forward.stop(signal.SIGKILL)
        shutil.rmtree(self.folder, ignore_errors=True)

    def _show(self, notices: list[str]) -> None:
        """Shows the client's notices without the reason for a wait: the dispatcher reports that."""
        with contextlib.suppress(ClientError):
            if notices and (wait := self.peek().json.get("waiting")):
                notices = [line.partition(wait["reason"])[0].rstrip("; ") for line in notices]
        for line in notices:
            if line != "client:":
                self._cluster.say_once(line)

    def _address(self) -> tuple[str, int]:
        if not self._forward or self._forward.has_exited():
            if self._forward:
                # Check the status first: unlike `forward`, that pauses after a refused ssh login.
                try:
                    self.peek()
                except ClientError as error:
                    raise ConnectionRefusedError from error
            words = self._cluster.client.command_line("forward", self.id, f"0:{self._port}")
            reader, writer = os.pipe()
            with open(reader, "rb") as urls:
                with open(writer, "wb"), (self.folder / "forward").open("ab") as errors:
                    files = {"stdout": writer, "stderr": errors.fileno()}
                    self._forward = self._cluster.spawner.spawn(words, files=files)
                self._local_port = int(urls.readline().rpartition(b":")[2] or 0)
        if not self._local_port:
            raise ConnectionRefusedError
        return "127.0.0.1", self._local_port

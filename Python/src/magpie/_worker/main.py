"""The two ways to run: as a standing worker, or for calls that came with the task's inputs."""

import contextlib
import errno
import os
import pickle
import socket
from typing import Any

from .calling import CallMaker
from .exiting import join_threads
from .outputs import WrittenFiles, stamp
from .protocol import CALLS, PORT_TAKEN, RESULTS, WORK, Ending, Settings
from .serving import Server

_FOLDER = f"{WORK}/{CALLS}"


def serve(port: str) -> int:
    try:
        listener = socket.create_server(("127.0.0.1", int(port)))
    except OSError as error:
        if error.errno != errno.EADDRINUSE:
            raise
        return PORT_TAKEN
    inputs = set(os.listdir(_FOLDER))
    os.mkdir(f"{_FOLDER}/{RESULTS}")
    code = Server(_FOLDER, _load("settings"), listener, *_load("identity")).run()
    # Delete the large arguments that arrived later, or they would be stored as outputs.
    for entry in os.scandir(_FOLDER):
        if entry.name not in inputs:
            with contextlib.suppress(OSError):
                (os.rmdir if entry.is_dir() else os.unlink)(entry)
    # Preloaded modules can take a second to tear down.
    os._exit(code)


def call(results: str) -> int:
    """Writes a record for each call: its outcome, and the size and time of the files it wrote."""
    settings: Settings = _load("settings")
    member = os.environ.get("MAGPIE_ARRAY_INDEX", "0")
    maker = CallMaker(_FOLDER, settings["initializer"])
    os.makedirs(results, exist_ok=True)
    written = WrittenFiles(settings["downloads"] if "MAGPIE_ARRAY_INDEX" in os.environ else [])
    failed = False
    with open(f"{results}/{member}", "wb") as records:
        for position, packed in enumerate(_load(f"calls-{member}")):
            outcome = maker.make(packed, f"{results}/{member}-{position}")
            failed |= outcome[0] != Ending.RETURNED
            files = {
                path: stamp(f"{WORK}/{path}")
                for path in written.take()
                if not f"{WORK}/{path}".startswith(results) and os.path.lexists(f"{WORK}/{path}")
            }
            if isinstance(outcome[1], str):
                files[os.path.relpath(f"{results}/{outcome[1]}", WORK)] = None
            pickle.dump((outcome, files), records)
            # Flush each record, since the task may be killed during a later call.
            records.flush()
    join_threads(int(failed))
    return int(failed)


def _load(name: str) -> Any:
    with open(f"{_FOLDER}/{name}", "rb") as file:
        return pickle.load(file)

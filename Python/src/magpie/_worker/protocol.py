"""What a caller and its worker agree on: files, messages, and the proof of their secret."""

from __future__ import annotations

import hmac
from typing import Final, TypedDict, Union

WORK = "/work"
# The folder in /work that holds this package, its settings, and large arguments.
CALLS = ".magpie-calls"
# The folder in `CALLS` for large results. Its file `UNSENT` has the unconfirmed reports.
RESULTS = "results"
UNSENT = "unsent"
# The folder in `CALLS` for numbered batches of the files that calls have written.
BATCHES = "batches"
# The prefix of the files in `CALLS` that hold values from `put`.
SNAPSHOT = "snapshot-"
# A task without a lasting ~/.cache gets the node's cache at the path in this variable.
CACHE_VARIABLE = "MAGPIE_NODE_CACHE"
CACHE = "/.magpie-cache"

# An argument or a result of at least this size gets a file of its own.
LARGE_BYTES = 64 << 10
# How much work a worker holds in advance.
ADVANCE_SECONDS = 0.1
HEARTBEAT_SECONDS = 2.0
# How long threads may go on working after the last call of their process: enough to save a model.
THREADS_SECONDS_MAX = 600.0
# How long a process may take to exit at the worker's end.
EXIT_SECONDS_MAX = THREADS_SECONDS_MAX + 10.0
# The exit code of a worker whose port is taken, as can happen on the host network.
PORT_TAKEN = 98
# The size of a secret, a nonce and a proof.
TOKEN_BYTES = 32

# A function, an argument or a result: its pickle, or the name of the file that holds it.
Reference = Union[bytes, str]
# A function, its arguments and its keyword arguments.
PackedCall = tuple[Reference, list[Reference], dict[str, Reference]]
# The size and the digest of a file.
Content = tuple[int, bytes]


class Settings(TypedDict):
    """The settings that all tasks of an executor share."""

    initializer: PackedCall | None
    calls_per_process: int | None
    #: The patterns of the files to download.
    downloads: list[str]


class Order:
    """The caller's messages are tuples that begin with one of these."""

    CALL: Final = 1  # number, whether it needs a fresh process, version of the folder, pickle
    CANCEL: Final = 2  # number
    CONFIRM: Final = 3  # how many reports have arrived
    FETCHED: Final = 4  # batch, the version of the caller's folder that has it
    FORGET: Final = 5  # the name of a large argument
    WRITTEN: Final = 6  # for the files of earlier calls: the version that has each, its `Content`
    END: Final = 7
    EXPECT: Final = 8  # the name of a snapshot that later calls need, and that the node may have


class Report:
    """The worker's messages have a serial number, and then one of these."""

    READY: Final = 1  # the caller's nonce, its calls, its node, its fencing token, its snapshots
    RESULT: Final = 2  # number, seconds, the batch with its files or 0, `Outcome`
    OUTPUT: Final = 3  # "stdout" or "stderr", bytes
    FILES: Final = 4  # batch, its paths, each with its `Content` if it is a file
    RETURNED: Final = 5  # the numbers of calls that it will not make
    STUCK: Final = 6  # a canceled call runs on, and only the task's end stops it
    ALIVE: Final = 7
    MISSING: Final = 8  # the name of an expected snapshot that the caller must send


class Ending:
    """How a call ended."""

    RETURNED: Final = 0
    RAISED: Final = 1
    INITIALIZER_RAISED: Final = 2
    CRASHED: Final = 3


# An `Ending`; the result, the exception or the exit code; and the traceback.
Outcome = tuple[int, Reference, str]


def proof(secret: bytes, role: bytes, nonces: bytes) -> bytes:
    """Proves knowledge of the secret. Nothing is unpickled before the peer has sent its proof."""
    return hmac.digest(secret, role + nonces, "sha256")

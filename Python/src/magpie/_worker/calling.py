"""Makes calls in this process."""

from __future__ import annotations

import glob
import os
import pickle
import traceback
from typing import BinaryIO

import cloudpickle

from .loading import Loader, SharedGlobals
from .protocol import LARGE_BYTES, Ending, Outcome, PackedCall, Reference

_SMALL = frozenset({int, float, bool, type(None)})


class CallMaker:
    """Makes calls, and runs the initializer before the first."""

    def __init__(self, folder: str, initializer: PackedCall | None) -> None:
        self._folder = folder
        self._initializer = initializer
        self._shared = SharedGlobals() if initializer else None

    def make(self, call: PackedCall, path: str) -> Outcome:
        """Makes one call. A large result is written to `path`."""
        try:
            if self._initializer and self._shared:
                Loader(self._folder, self._shared).call(self._initializer)()
                self._shared.keep()
                self._initializer = None
            result = Loader(self._folder, self._shared).call(call)()
            return Ending.RETURNED, _pickled(result, path), ""
        except BaseException as error:
            ending = Ending.INITIALIZER_RAISED if self._initializer else Ending.RAISED
            text = f"{_place()}\n{traceback.format_exc()}"
            try:
                return ending, _pickled(error, path), text
            except Exception:
                return ending, b"", text


def _pickled(value: object, path: str) -> Reference:
    if type(value) in _SMALL:
        return pickle.dumps(value)
    sink = _Sink(path)
    try:
        cloudpickle.dump(value, sink, protocol=5)
    finally:
        if sink.file:
            sink.file.close()
    return os.path.basename(path) if sink.file else sink.data


class _Sink:
    """Collects a pickle, and spills a large one to a file, so that it is not in memory twice."""

    def __init__(self, path: str) -> None:
        self._path = path
        self.data = b""
        self.file: BinaryIO | None = None

    def write(self, data: bytes) -> None:
        view = pickle.PickleBuffer(data).raw()
        if not self.file and len(self.data) + len(view) >= LARGE_BYTES:
            self.file = open(self._path, "wb")  # noqa: SIM115
            self.file.write(self.data)
        if self.file:
            self.file.write(view)
        else:
            self.data += view


def _place() -> str:
    """The node and its GPUs, since one of them may be the cause of a failure."""
    node = f"on node {os.environ.get('MAGPIE_NODE_NAME', '?')}"
    return ", GPU ".join([node, *sorted(glob.glob("/dev/nvidia[0-9]*"))])

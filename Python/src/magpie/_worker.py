"""Runs in the task: makes one member's calls, and writes a record for each.

It is sent as a file with cloudpickle beside it, so it imports nothing of this package.
"""

import io
import json
import mmap
import os
import pickle
import struct
import sys
import traceback
from collections.abc import Callable
from typing import Any

# A function or an argument: its pickle, or the name of the file that holds it.
Reference = bytes | str
# A function, its arguments and its keyword arguments.
PackedCall = tuple[Reference, list[Reference], dict[str, Reference]]

# Ends a stored object, and gives the size of its index.
TRAILER = struct.Struct("<Q")


class Loader:
    """Unpickles the parts of one call, which gets copies of its own."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._loaded: dict[object, Any] = {}

    def part(self, reference: Reference) -> Any:
        return self._once(id(reference), reference)

    def _once(self, identity: object, reference: Reference) -> Any:
        if identity not in self._loaded:
            data, buffers = (
                (reference, []) if isinstance(reference, bytes) else self._map(reference)
            )
            self._loaded[identity] = _Unpickler(data, buffers, self._once).load()
        return self._loaded[identity]

    def _map(self, name: str) -> tuple[bytes | memoryview, list[memoryview]]:
        # A private mapping: a large array is copied only where a call writes to it.
        with open(os.path.join(self._folder, name), "rb") as file:
            view = memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY))
        (size,) = TRAILER.unpack(view[-TRAILER.size :])
        index = pickle.loads(view[-TRAILER.size - size : -TRAILER.size])
        data, *buffers = (view[start:end] for start, end in index)
        return data, buffers


class _Unpickler(pickle.Unpickler):
    def __init__(
        self,
        data: bytes | memoryview,
        buffers: list[memoryview],
        load: Callable[[object, Reference], Any],
    ) -> None:
        super().__init__(io.BytesIO(data), buffers=buffers)
        self._load = load

    def persistent_load(self, pid: tuple[int, str]) -> Any:
        return self._load(pid, pid[1])


def _call(call: PackedCall, folder: str) -> tuple[bytes, str | None]:
    """Returns the pickled result, or the pickled exception and its traceback."""
    import cloudpickle

    try:
        load = Loader(folder).part
        function, arguments, keywords = call
        result = load(function)(
            *map(load, arguments), **{name: load(value) for name, value in keywords.items()}
        )
        return cloudpickle.dumps(result), None
    except BaseException as error:
        text = traceback.format_exc()
        try:
            return cloudpickle.dumps(error), text
        except Exception:
            return b"", text


def main(results: str) -> int:
    folder = os.path.dirname(os.path.abspath(__file__))
    with open(os.path.join(folder, "python.json"), encoding="utf-8") as settings:
        caller = json.load(settings)
    version = "{}.{}".format(*sys.version_info)
    if version != caller["version"]:
        sys.exit(
            f"the task has Python {version}, but its functions were pickled by Python "
            f"{caller['version']}; use an image with that version"
        )
    sys.path[:] = dict.fromkeys([*caller["path"], *sys.path[1:]])
    # A project can move to another folder while it runs.
    results = os.path.abspath(results)
    os.makedirs(results, exist_ok=True)
    member = os.environ.get("MAGPIE_ARRAY_INDEX", "0")
    with open(os.path.join(folder, f"calls-{member}"), "rb") as source:
        calls: list[PackedCall] = pickle.load(source)
    failed = False
    with open(os.path.join(results, member), "wb") as records:
        for call in calls:
            record = _call(call, folder)
            failed |= record[1] is not None
            pickle.dump(record, records)
            # A later call may be killed.
            records.flush()
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))

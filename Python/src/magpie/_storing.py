"""The files that hold large arguments and the snapshots of `put`."""

from __future__ import annotations

import atexit
import hashlib
import io
import os
import pickle
import shutil
import tempfile
import threading
import weakref
from collections.abc import Callable, Sequence
from pathlib import Path

from ._pickling import CallPickler
from ._worker.loading import TRAILER
from ._worker.protocol import SNAPSHOT

# Buffers are aligned for vector instructions.
_ALIGNMENT = 64


class StoredObject:
    """A file with a pickle and its buffers. The file is deleted with this object."""

    def __init__(self, name: str, parts: Sequence[memoryview], parent: Path | None) -> None:
        self.name = name
        # Use a new folder, since another thread may just be deleting an earlier copy.
        self.path = Path(tempfile.mkdtemp(prefix="magpie-object-", dir=parent), name)
        self.owner = os.getpid()
        weakref.finalize(self, _remove, self.path, self.owner).atexit = False  # type: ignore[misc]
        try:
            _write(parts, self.path)
        except BaseException:
            _remove(self.path, self.owner)
            raise
        self.size = self.path.stat().st_size


class ObjectStore:
    """The large objects of the calls that are under way, named by their content."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._lock = threading.Lock()
        self._objects = weakref.WeakValueDictionary[str, StoredObject]()

    def put(self, parts: Sequence[memoryview]) -> StoredObject:
        digest = hashlib.sha256()
        for part in parts:
            digest.update(TRAILER.pack(part.nbytes))
            digest.update(part)
        name = digest.hexdigest()
        with self._lock:
            if not (stored := self._objects.get(name)):
                stored = self._objects[name] = StoredObject(name, parts, self._folder)
        return stored


#: The snapshots that a handle or a call still refers to, by name.
snapshots = weakref.WeakValueDictionary[str, StoredObject]()


def store_snapshot(parts: Sequence[memoryview]) -> StoredObject:
    """Stores a snapshot under a random name. Its handle identifies it, so no hash is needed."""
    name = SNAPSHOT + os.urandom(16).hex()
    stored = snapshots[name] = StoredObject(name, parts, parent=None)
    return stored


def parts_of(value: object, refer: Callable[[object], object] | None = None) -> list[memoryview]:
    """Returns a value's pickle and its uncopied buffers. `refer` gives persistent IDs."""
    buffers: list[pickle.PickleBuffer] = []
    file = io.BytesIO()
    pickler = CallPickler(file, protocol=5, buffer_callback=buffers.append)
    if refer:
        pickler.persistent_id = refer
    pickler.dump(value)
    return [memoryview(file.getvalue()), *(buffer.raw() for buffer in buffers)]


def _write(parts: Sequence[memoryview], path: Path) -> None:
    index = []
    with path.open("wb") as file:
        for part in parts:
            file.write(bytes(-file.tell() % _ALIGNMENT))
            index.append((file.tell(), file.tell() + part.nbytes))
            file.write(part)
        file.write(TRAILER.pack(file.write(pickle.dumps(index))))
    # With a fixed modification time, a node sees the same file in every task, and unpacks it once.
    os.utime(path, (0, 0))


def _remove(path: Path, owner: int) -> None:
    if os.getpid() == owner:
        shutil.rmtree(path.parent, ignore_errors=True)


@atexit.register
def _remove_snapshots() -> None:
    """Deletes all snapshots. Pools register later, so they have waited for their calls by now."""
    for stored in list(snapshots.values()):
        _remove(stored.path, stored.owner)

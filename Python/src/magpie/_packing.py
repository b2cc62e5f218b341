"""Pickles calls so that a large object is written, and so sent, only once."""

import hashlib
import io
import marshal
import os
import pickle
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import CodeType
from typing import Any, NamedTuple

import cloudpickle

from ._worker import TRAILER, PackedCall, Reference

# An object of at least this size gets a file of its own.
LARGE_BYTES = 64 << 10
# Buffers are aligned for vector instructions.
_ALIGNMENT = 64
_ATOMS = frozenset({int, float, bool, str, bytes, type(None)})


class Call(NamedTuple):
    function: Callable[..., Any]
    arguments: Sequence[Any]
    keywords: Mapping[str, Any]


class ObjectStore:
    """Large objects in files that are named by their content. Jobs hold hard links to them."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._lock = threading.Lock()

    def link(self, parts: Sequence[memoryview], into: Path) -> str:
        """Puts a pickle and its buffers into a job's folder, and returns the file's name."""
        digest = hashlib.sha256()
        for part in parts:
            digest.update(TRAILER.pack(part.nbytes))
            digest.update(part)
        name = digest.hexdigest()
        with self._lock:
            if not (self._folder / name).exists():
                self._write(parts, self._folder / name)
            if not (into / name).exists():
                os.link(self._folder / name, into / name)
        return name

    def sweep(self) -> None:
        """Deletes the objects that no job has."""
        with self._lock:
            for path in self._folder.iterdir():
                if path.stat().st_nlink == 1:
                    path.unlink()

    def _write(self, parts: Sequence[memoryview], path: Path) -> None:
        draft, index = self._folder / "draft", []
        with draft.open("wb") as file:
            for part in parts:
                file.write(bytes(-file.tell() % _ALIGNMENT))
                index.append((file.tell(), file.tell() + part.nbytes))
                file.write(part)
            file.write(TRAILER.pack(file.write(pickle.dumps(index))))
        # With the same time, a node sees the same file in every job, and unpacks it once.
        os.utime(draft, (0, 0))
        draft.rename(path)


class Packer:
    """Packs the calls of one job, whose objects must not change meanwhile."""

    def __init__(self, store: ObjectStore, folder: Path) -> None:
        self._store = store
        self._folder = folder
        # By `id`. Each entry keeps its object, so that the ID is not reused.
        self._parts: dict[int, tuple[object, Reference]] = {}
        self._leaves: dict[int, tuple[object, tuple[int, str] | None]] = {}

    def pack(self, call: Call) -> PackedCall:
        return (
            self._part(call.function),
            [self._part(value) for value in call.arguments],
            {name: self._part(value) for name, value in call.keywords.items()},
        )

    def _part(self, value: object) -> Reference:
        if id(value) not in self._parts:
            file = io.BytesIO()
            pickler = _Pickler(file, protocol=5)
            pickler.persistent_id = self._leaf
            pickler.dump(value)
            is_large = file.tell() >= LARGE_BYTES
            self._parts[id(value)] = (
                value,
                self._store.link([file.getbuffer()], self._folder) if is_large else file.getvalue(),
            )
        return self._parts[id(value)][1]

    def _leaf(self, value: Any) -> tuple[int, str] | None:
        """Stores a large object inside an argument apart, if it cannot refer to other objects."""
        if not _is_large(value):
            return None
        if id(value) not in self._leaves:
            reference = (len(self._leaves), self._put(value)) if _is_flat(value) else None
            self._leaves[id(value)] = (value, reference)
        return self._leaves[id(value)][1]

    def _put(self, value: object) -> str:
        buffers: list[pickle.PickleBuffer] = []
        data = cloudpickle.dumps(value, protocol=5, buffer_callback=buffers.append)
        return self._store.link([memoryview(data), *(b.raw() for b in buffers)], self._folder)


class _Pickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    def reducer_override(self, value: object) -> Any:
        # Newer cloudpickles drop the name of a function's file, which a traceback should show.
        if isinstance(value, CodeType):
            return marshal.loads, (marshal.dumps(value),)
        return super().reducer_override(value)


def _is_large(value: Any) -> bool:
    kind = type(value)
    if kind in (bytes, bytearray, str):
        return len(value) >= LARGE_BYTES
    if kind in (list, tuple):
        return len(value) >= LARGE_BYTES // 8
    return hasattr(kind, "__array_interface__") and getattr(value, "nbytes", 0) >= LARGE_BYTES


def _is_flat(value: Any) -> bool:
    if type(value) in (list, tuple):
        return _ATOMS.issuperset(map(type, value))
    return not getattr(getattr(value, "dtype", None), "hasobject", False)

"""Pickles calls so that a large object is written, and so sent, only once."""

from __future__ import annotations

import io
import pickle
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ._pickling import CallPickler
from ._storing import ObjectStore, StoredObject, parts_of
from ._worker.protocol import LARGE_BYTES, PackedCall, Reference
from .handle import Handle, refer

_ATOMS = frozenset({int, float, bool, str, bytes, type(None)})
_NUMBERS = _ATOMS - {str, bytes}


class Call(NamedTuple):
    function: Callable[..., Any]
    arguments: Sequence[Any]
    keywords: Mapping[str, Any]
    #: Names the task, if the function's own name would say nothing.
    name: str | None = None


class Packed(NamedTuple):
    call: PackedCall
    objects: tuple[StoredObject, ...]
    name: str


class Packer:
    """Packs calls. Their objects must not change while the packer is in use."""

    def __init__(self, store: ObjectStore) -> None:
        self._store = store
        # Caches, keyed by `id`. Each entry keeps its object, so that the ID is not reused.
        self._parts: dict[int, tuple[object, Reference, set[StoredObject]]] = {}
        self._leaves: dict[int, tuple[object, int, StoredObject | None]] = {}

    def pack(self, call: Call) -> Packed:
        objects: set[StoredObject] = set()
        packed = (
            self._part(call.function, objects),
            [self._part(value, objects) for value in call.arguments],
            {
                str.__str__(name): self._part(value, objects)
                for name, value in call.keywords.items()
            },
        )
        return Packed(packed, tuple(objects), call.name or name_of(call.function))

    def _part(self, value: object, objects: set[StoredObject]) -> Reference:
        if type(value) in _NUMBERS:
            return pickle.dumps(value)
        if id(value) not in self._parts:
            file, own = io.BytesIO(), set[StoredObject]()
            pickler = CallPickler(file, protocol=5)
            pickler.persistent_id = lambda inner: self._leaf(inner, own)
            pickler.dump(value)
            reference: Reference = file.getvalue()
            if file.tell() >= LARGE_BYTES:
                own.add(stored := self._store.put([memoryview(file.getvalue())]))
                # Make a new string: the worker treats identical references as one object.
                reference = f"./{stored.name}"
            self._parts[id(value)] = (value, reference, own)
        _, reference, own = self._parts[id(value)]
        objects |= own
        return reference

    def _leaf(self, value: Any, objects: set[StoredObject]) -> tuple[int, str] | None:
        """Stores a large nested object in its own file, if it cannot refer to other objects."""
        if type(value) is Handle:
            return refer(value, objects)
        if not _is_large(value):
            return None
        if id(value) not in self._leaves:
            stored = self._store.put(parts_of(value)) if _is_flat(value) else None
            self._leaves[id(value)] = (value, len(self._leaves), stored)
        _, number, stored = self._leaves[id(value)]
        if not stored:
            return None
        objects.add(stored)
        return number, stored.name


def name_of(function: object) -> str:
    return str(getattr(function, "__name__", type(function).__name__))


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

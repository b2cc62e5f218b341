"""Values that many calls share."""

from __future__ import annotations

import os
import pickle
from typing import Any, NoReturn

from ._storing import StoredObject, parts_of, store_snapshot


class Handle:
    """Stands for a value. Wherever it is in a function or an argument, the call finds the value."""

    def __init__(self, value: object) -> None:
        # The value's file, and the files of the handles inside the value.
        self._objects: set[StoredObject] = set()
        stored = store_snapshot(parts_of(value, lambda inner: refer(inner, self._objects)))
        self._objects.add(stored)
        self._stored = stored
        self._kind = type(value).__name__

    def __repr__(self) -> str:
        return f"<magpie.Handle of {self._kind}, {self._stored.size:,} bytes>"

    def __copy__(self) -> Handle:
        return self

    def __deepcopy__(self, memo: object) -> Handle:
        return self

    def __reduce__(self) -> NoReturn:
        raise pickle.PicklingError(
            f"{self!r} can only be passed to the calls of a Magpie executor; "
            "to save it, return it or send it elsewhere, use the value itself"
        )


def put(value: object) -> Any:
    """Pickles a value now, and returns a `Handle` to pass in its place to calls of any executor.

    The snapshot is deleted when the handle and its calls are gone. The result is typed `Any`, so
    that type checkers accept it for the function's parameter.
    """
    return Handle(value)


def refer(value: object, objects: set[StoredObject]) -> tuple[int, str] | None:
    """Returns a handle's persistent ID for a pickler, and adds its files to `objects`."""
    if type(value) is not Handle:
        return None
    # A fork's parent may delete the file at any time.
    if value._stored.owner != os.getpid():
        raise pickle.PicklingError(
            f"{value!r} works only in the process that has made it; call magpie.put in this one"
        )
    objects |= value._objects
    return 0, value._stored.name

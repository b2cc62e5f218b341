"""Unpickles calls."""

from __future__ import annotations

import functools
import io
import mmap
import os
import pickle
import struct
from collections.abc import Callable
from types import CodeType, FunctionType
from typing import Any

from .protocol import PackedCall, Reference

# The last bytes of a stored object, which give the size of its index.
TRAILER = struct.Struct("<Q")


class SharedGlobals:
    """Lets calls see what an initializer has set.

    cloudpickle gives each function of a script its own globals, filled with the caller's values.
    Here the functions of a module share theirs, and later calls do not reset the initializer's.
    """

    def __init__(self) -> None:
        self._modules: dict[str | None, dict[str, Any]] = {}
        self._kept: dict[str | None, set[str]] | None = None
        self._classes: set[type] = set()
        #: Wrappers for the functions that cloudpickle's pickles name.
        self.wrappers: dict[str, Callable[..., Any]] = {
            "_make_function": self._make_function,
            "_function_setstate": self._fill_function,
            "_class_setstate": self._fill_class,
        }

    def keep(self) -> None:
        """Protects the current globals from later calls, once the initializer has returned."""
        self._kept = {module: set(names) for module, names in self._modules.items()}

    def _make_function(self, make: Any, code: CodeType, names: dict[str, Any], *rest: Any) -> Any:
        if module := names.get("__name__"):
            names = self._modules.setdefault(module, names)
        return make(code, names, *rest)

    def _fill_function(self, fill: Any, function: FunctionType, state: Any) -> Any:
        for name in (self._kept or {}).get(function.__globals__.get("__name__"), ()):
            state[1]["__globals__"].pop(name, None)
        return fill(function, state)

    def _fill_class(self, fill: Any, kind: type, state: Any) -> Any:
        if self._kept is None:
            self._classes.add(kind)
        elif kind in self._classes:
            return kind
        return fill(kind, state)


class Loader:
    """Unpickles the parts of one call, which gets copies of its own."""

    def __init__(self, folder: str, shared: SharedGlobals | None) -> None:
        self.shared = shared
        self._folder = folder
        self._loaded: dict[object, Any] = {}

    def call(self, call: PackedCall) -> Callable[[], Any]:
        function, arguments, keywords = call
        return functools.partial(
            self.once(id(function), function),
            *[self.once(id(value), value) for value in arguments],
            **{name: self.once(id(value), value) for name, value in keywords.items()},
        )

    def once(self, identity: object, reference: Reference) -> Any:
        if identity not in self._loaded:
            data, buffers = (
                (reference, []) if isinstance(reference, bytes) else self._map(reference)
            )
            kind = _SharingUnpickler if self.shared else _Unpickler
            unpickler = kind(io.BytesIO(data), buffers=buffers)
            unpickler.loader = self
            self._loaded[identity] = unpickler.load()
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
    loader: Loader

    def persistent_load(self, pid: tuple[int, str]) -> Any:
        return self.loader.once(pid, pid[1])


class _SharingUnpickler(_Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        found, shared = super().find_class(module, name), self.loader.shared
        if shared and name in shared.wrappers and module.startswith("cloudpickle"):
            return functools.partial(shared.wrappers[name], found)
        return found

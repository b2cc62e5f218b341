"""Corrects cloudpickle where its result would differ from that of a local pool."""

import functools
import io
import marshal
import os
import pickle
import weakref
from collections.abc import Callable
from types import CodeType
from typing import Any

import cloudpickle

from ._processes import show
from ._worker.protocol import WORK

_CACHED = type(functools.cache(abs))
# cloudpickle's function that fills a class.
_FILL_CLASS = "_class_setstate"
# The folders that are private to each worker.
_PRIVATE = ("/tmp/", "/var/tmp/", "/dev/shm/", f"{WORK}/")

_sent_classes = weakref.WeakValueDictionary[int, type]()


class CallPickler(cloudpickle.CloudPickler):  # type: ignore[misc]
    """Pickles a function or an argument."""

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        # Newer cloudpickles drop the name of a function's file, which a traceback should show.
        if kind is CodeType:
            return marshal.loads, (marshal.dumps(value),)
        # A cached function would be pickled by name, which the worker cannot resolve.
        if kind is _CACHED and (value.__module__ == "__main__" or "<" in value.__qualname__):
            return functools.lru_cache(**value.cache_parameters()), (value.__wrapped__,)
        if issubclass(kind, type):
            _sent_classes[id(value)] = value
        elif check := _CHECKS.get((kind.__module__, kind.__name__)):
            check(value)
        return super().reducer_override(value)


class ResultUnpickler(pickle.Unpickler):
    """Keeps the caller's classes: cloudpickle would give them the worker's methods and globals."""

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(module, name)
        if name == _FILL_CLASS and module.startswith("cloudpickle"):
            return lambda kind, state: kind if id(kind) in _sent_classes else found(kind, state)
        return found


def load_result(data: bytes) -> Any:
    if _FILL_CLASS.encode() in data:
        return ResultUnpickler(io.BytesIO(data)).load()
    return pickle.loads(data)


def _check_memmap(array: Any) -> None:
    if array.mode in ("r+", "w+"):
        _say_copied(array.filename)


@functools.lru_cache
def _say_copied(path: object) -> None:
    show(
        f"magpie: calls get a copy of the memmap {path}, so what they write to it does not reach "
        "you; have them return it, or open it with mode 'r'\n"
    )


def _check_shuffle(store: Any) -> None:
    if os.path.join(WORK, store.path).startswith(_PRIVATE):
        raise pickle.PicklingError(
            f"dask would lose rows, since it shuffles through {store.path}, which workers do not "
            "share; first call dask.config.set({'dataframe.shuffle.method': 'tasks'})"
        )


# Objects through which the processes of one machine share a file, by their module and class.
_CHECKS: dict[tuple[str, str], Callable[[Any], None]] = {
    ("numpy", "memmap"): _check_memmap,
    ("partd.file", "File"): _check_shuffle,
}

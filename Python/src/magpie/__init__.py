"""Run Python functions and commands on a Magpie cluster, through the `client` program."""

from typing import Any

from ._imports import when_imported
from .client import Client, Task
from .errors import ClientError, MagpieError, RemoteError, TaskError
from .executor import Executor
from .future import Future

__all__ = [
    "Client",
    "ClientError",
    "Executor",
    "Future",
    "MagpieError",
    "RemoteError",
    "Task",
    "TaskError",
]


def _joblib_backend(**options: Any) -> Any:
    from ._joblib import Backend

    return Backend(**options)


def _register_backend() -> None:
    import joblib

    joblib.register_parallel_backend("magpie", _joblib_backend)


# joblib imports NumPy, which takes several times as long as this package.
when_imported("joblib", _register_backend)

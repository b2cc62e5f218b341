"""Run Python functions and commands on a Magpie cluster, through the `client` program."""

import importlib.util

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

if importlib.util.find_spec("joblib"):
    from ._joblib import register

    register()

"""Turns the outcome of a call into its future's result or exception."""

import contextlib
import os
import signal
from concurrent.futures import InvalidStateError
from concurrent.futures.process import BrokenProcessPool
from pathlib import Path
from typing import Any

from ._pickling import ResultUnpickler, load_result
from ._worker.protocol import Ending, Outcome, Reference
from .client import Task
from .errors import RemoteError, RemoteTraceback, TaskError
from .future import Future

_LINE_EDGE_LENGTH = 500


class ProcessError(TaskError, BrokenProcessPool):
    """A process has died or its initializer has raised. Code for a local pool catches it too."""


def settle(future: Future[Any], outcome: Outcome, folder: Path, task_id: str) -> None:
    """Completes a future. A large result is read from a file in `folder`, which is then deleted."""
    if outcome[0] != Ending.RETURNED:
        return fail(future, error_of(outcome, folder, task_id))
    try:
        future.set_result(_load(outcome[1], folder))
    except BaseException as error:
        fail(future, error)


def fail(future: Future[Any], error: BaseException) -> None:
    # The user may cancel a future at any moment.
    with contextlib.suppress(InvalidStateError):
        future.set_exception(error)


def error_of(outcome: Outcome, folder: Path, task_id: str) -> BaseException:
    ending, reference, traceback = outcome
    if ending == Ending.CRASHED:
        return _crash(_load(reference, folder), task_id)
    try:
        error: BaseException = _load(reference, folder)
    except Exception:
        error = RemoteError(traceback.strip().splitlines()[-1])
    if ending == Ending.INITIALIZER_RAISED:
        error = ProcessError(f"the initializer raised {error!r}, so no call can run", task_id)
    error.__cause__ = RemoteTraceback(f"in task {task_id}\n{traceback.rstrip()}")
    return error


def task_error(task: Task, errors: str) -> TaskError:
    """The exception for a task that ended without a result and printed `errors`."""
    cause = task.reason or ("" if task.exit_code is None else f"exit code {task.exit_code}")
    message = f"task {task.id} gave no result ({task.state}{cause and ': '}{cause})"
    if not task.reason and errors.strip():
        message += "; the errors end with:\n" + "\n".join(map(_brief, errors.strip().split("\n")))
    return (ProcessError if task.state == "failed" else TaskError)(message, task.id, task.exit_code)


def _brief(line: str) -> str:
    """Keeps only the last state of a progress bar, and the two ends of a long line."""
    state = line.rstrip("\r").rpartition("\r")[2]
    if len(state) <= 2 * _LINE_EDGE_LENGTH:
        return state
    return f"{state[:_LINE_EDGE_LENGTH]}…{state[-_LINE_EDGE_LENGTH:]}"


def _crash(code: int, task_id: str) -> TaskError:
    cause = f"exit code {code}" if code >= 0 else f"signal {-code} ({signal.strsignal(-code)})"
    if code == -signal.SIGKILL:
        cause += "; if it ran out of memory, ask for more with memory="
    message = f"a call in task {task_id} gave no result: its process ended with {cause}"
    return ProcessError(message, task_id, code if code >= 0 else 128 - code)


def _load(reference: Reference, folder: Path) -> Any:
    if isinstance(reference, bytes):
        return load_result(reference)
    with (folder / reference).open("rb") as file:
        os.unlink(file.name)
        return ResultUnpickler(file).load()

"""One task or array: runs it, and gives its calls' futures their results."""

import contextlib
import os
import pickle
import shutil
import sys
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import InvalidStateError
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ._attached import AttachedRun
from .client import Client
from .errors import ClientError, RemoteError, RemoteTraceback, TaskError
from .future import Future

_POLL_SECONDS = 0.05


@dataclass(frozen=True)
class Plan:
    """What a job runs, and where."""

    #: The options and the command of `client run`, and the folder in which it runs.
    arguments: Sequence[str]
    folder: Path
    #: The local folders of the packed calls and of the members' records. The job deletes them.
    calls: Path
    results: Path


class Job:
    """Stops its task when one of its futures is canceled."""

    def __init__(
        self, client: Client, plan: Plan, members: Sequence[Sequence[Future[Any]]]
    ) -> None:
        self._client = client
        self._plan = plan
        self._is_array = len(members) > 1
        self._futures = [future for futures in members for future in futures]
        self._open = {str(index): futures for index, futures in enumerate(members)}
        self._is_canceled = False
        for future in self._futures:
            future.add_done_callback(self._notice_cancel)

    def cancel(self) -> None:
        for future in self._futures:
            future.cancel()

    def run(self, upload: threading.Lock) -> None:
        """Returns when every future is done. Holds `upload` until the task is accepted."""
        try:
            with upload:
                run = None if self._is_canceled else self._submit()
            if run:
                self._follow(run)
        except Exception as error:
            for future in self._futures:
                _fail(future, error)
        finally:
            if self._is_canceled:
                self.cancel()
            shutil.rmtree(self._plan.calls, ignore_errors=True)
            shutil.rmtree(self._plan.results, ignore_errors=True)

    def _notice_cancel(self, future: Any) -> None:
        if future.cancelled():
            self._is_canceled = True

    def _submit(self) -> AttachedRun | None:
        run = AttachedRun(self._client, self._plan.arguments, self._plan.folder)
        is_stopping = False
        while run.poll(_POLL_SECONDS) and not run.task_id:
            if self._is_canceled and not is_stopping:
                is_stopping = True
                run.terminate()
        if not run.task_id:
            raise ClientError(run.errors.strip() or "the client ended before it submitted the task")
        for member, futures in self._open.items():
            for future in futures:
                future.attach(self._member_id(run, member), self._is_running)
        return run

    def _follow(self, run: AttachedRun) -> None:
        is_stopping = False
        while run.poll(_POLL_SECONDS):
            if self._is_canceled and not is_stopping:
                is_stopping = True
                self._stop(run)
            self._collect(run, self._arrived())
        self._collect(run, list(self._open))

    def _stop(self, run: AttachedRun) -> None:
        assert run.task_id
        try:
            self._client.cancel(run.task_id)
        except ClientError as error:
            # The task may have ended just now.
            with contextlib.suppress(ClientError):
                if self._client.status(run.task_id).ended:
                    return
            print(f"magpie: could not cancel task {run.task_id}: {error}", file=sys.stderr)
            run.terminate()

    def _arrived(self) -> list[str]:
        # A single task is done when all its files are back. A member's come when it has ended.
        if not self._is_array or not self._plan.results.exists():
            return []
        return [name for name in os.listdir(self._plan.results) if name in self._open]

    def _collect(self, run: AttachedRun, members: Sequence[str]) -> None:
        if self._is_canceled:
            return
        for member in members:
            futures, count = self._open.pop(member), 0
            for future, record in zip(futures, _records(self._plan.results / member), strict=False):
                _resolve(future, *record)
                count += 1
            if count < len(futures):
                error = self._explain(run, member)
                for future in futures[count:]:
                    _fail(future, error)

    def _explain(self, run: AttachedRun, member: str) -> TaskError:
        task_id = self._member_id(run, member)
        try:
            task = self._client.status(task_id)
        except ClientError as error:
            return TaskError(f"task {task_id} gave no result: {error}", task_id)
        cause = task.reason or ("" if task.exit_code is None else f"exit code {task.exit_code}")
        message = f"task {task_id} gave no result ({task.state}{cause and ': '}{cause})"
        if not task.reason and run.errors.strip():
            message += f"; the errors end with:\n{run.errors.strip()}"
        return TaskError(message, task_id, task.exit_code)

    def _member_id(self, run: AttachedRun, member: str) -> str:
        return f"{run.task_id}_{member}" if self._is_array else f"{run.task_id}"

    def _is_running(self, task_id: str) -> bool:
        return self._client.status(task_id).state == "running"


def _records(path: Path) -> Iterator[tuple[bytes, str | None]]:
    """The whole records of a member. One that was killed has left fewer, or no file."""
    ends = (FileNotFoundError, EOFError, pickle.UnpicklingError)
    with contextlib.suppress(*ends), path.open("rb") as file:
        path.unlink()
        while True:
            yield pickle.load(file)


def _resolve(future: Future[Any], data: bytes, traceback: str | None) -> None:
    try:
        value = pickle.loads(data)
    except Exception as error:
        if traceback is None:
            return _fail(future, error)
        value = RemoteError(traceback.strip().splitlines()[-1])
    if traceback is not None:
        value.__cause__ = RemoteTraceback(f"in task {future.task_id}\n{traceback.rstrip()}")
        return _fail(future, value)
    with contextlib.suppress(InvalidStateError):
        future.set_result(value)


def _fail(future: Future[Any], error: BaseException) -> None:
    # The user may cancel a future at any moment.
    with contextlib.suppress(InvalidStateError):
        future.set_exception(error)

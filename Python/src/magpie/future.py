"""The future of a call on the cluster."""

from __future__ import annotations

import concurrent.futures
from typing import Any, Protocol, TypeVar

T = TypeVar("T")


class _Place(Protocol):
    """Where a call waits or runs."""

    def task_id(self, isolates: bool) -> str | None: ...
    def is_running(self) -> bool: ...
    def cancel(self) -> None: ...


class Future(concurrent.futures.Future[T]):
    """Unlike a thread's future, it can be canceled while its call runs. That stops the call."""

    def __init__(self) -> None:
        super().__init__()
        self._task_id: str | None = None
        self._place: _Place | None = None
        self.add_done_callback(_detach)

    @property
    def task_id(self) -> str | None:
        """The ID for `client status` and `client logs`, once the call has a task.

        Asking while no worker has the call gives it a task of its own.
        """
        return place.task_id(isolates=True) if (place := self._place) else self._task_id

    @task_id.setter
    def task_id(self, value: str | None) -> None:
        self._task_id = value

    def running(self) -> bool:
        return (place := self._place) is not None and not self.done() and place.is_running()

    def result(self, timeout: float | None = None) -> T:
        try:
            return super().result(timeout)
        except KeyboardInterrupt:
            self.cancel()
            raise

    def exception(self, timeout: float | None = None) -> BaseException | None:
        try:
            return super().exception(timeout)
        except KeyboardInterrupt:
            self.cancel()
            raise

    def attach(self, place: _Place) -> None:
        """Records where the call waits or runs. Only executors call this."""
        self._place = place


def _detach(future: Any) -> None:
    if place := future._place:
        future._task_id = place.task_id(isolates=False)
        future._place = None
    if future.cancelled():
        # `wait` and `as_completed` see a cancellation only after this call.
        future.set_running_or_notify_cancel()
        if place:
            place.cancel()

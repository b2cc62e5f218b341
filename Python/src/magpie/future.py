"""The future of a call on the cluster."""

import concurrent.futures
import contextlib
from collections.abc import Callable, Iterator
from typing import TypeVar

T = TypeVar("T")


class Future(concurrent.futures.Future[T]):
    """Unlike a thread's future, it can be canceled while its call runs. That stops the task."""

    def __init__(self) -> None:
        super().__init__()
        #: The ID for `client status` and `client logs`, once the cluster has accepted the task.
        self.task_id: str | None = None
        self._is_running: Callable[[str], bool] = lambda _: False
        self.add_done_callback(_wake_waiters)

    def running(self) -> bool:
        """Asks the cluster whether the task runs."""
        return not self.done() and self.task_id is not None and self._is_running(self.task_id)

    def result(self, timeout: float | None = None) -> T:
        with self._canceled_by_interrupt():
            return super().result(timeout)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        with self._canceled_by_interrupt():
            return super().exception(timeout)

    def attach(self, task_id: str, is_running: Callable[[str], bool]) -> None:
        """For executors: names the task that makes the call."""
        self._is_running = is_running
        self.task_id = task_id

    @contextlib.contextmanager
    def _canceled_by_interrupt(self) -> Iterator[None]:
        try:
            yield
        except KeyboardInterrupt:
            self.cancel()
            raise


def _wake_waiters(future: concurrent.futures.Future[T]) -> None:
    # `wait` and `as_completed` see a cancellation only after this call.
    if future.cancelled():
        future.set_running_or_notify_cancel()

"""A `concurrent.futures.Executor` whose calls run on the cluster."""

import concurrent.futures
import functools
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from types import TracebackType
from typing import Any, ParamSpec, TypeVar

from ._environment import Environment
from ._job import Job
from ._options import Option
from ._packing import Call
from ._queue import JobQueue
from ._workspace import Workspace
from .client import Client
from .future import Future

P = ParamSpec("P")
T = TypeVar("T")

# Each task or array that is under way has a `client` process and three pipes.
JOBS_MAX = 256
# As in `multiprocessing.Pool.map`.
_MEMBERS_PER_SLOT = 4
# Options that the executor sets, or that would take the results away from it.
_RESERVED = ("array", "chunk", "detach", "each_line", "id_file", "max_parallel", "stdin", "tty")
# Options that mean one call, so that calls must not share a task.
_PER_CALL = ("checkpoint", "timeout")


class Executor(concurrent.futures.Executor):
    """Runs functions as tasks, with the current folder and this Python's environment.

    `options` are those of `client run`, such as `cpus=2`, `memory="4G"` or `env={"A": "1"}`.
    `max_workers` bounds the members that one `map` runs at once, and the `submit` calls under way.
    """

    def __init__(
        self, max_workers: int | None = None, *, node: str | None = None, **options: Option
    ) -> None:
        if max_workers is not None and max_workers < 1:
            raise ValueError("max_workers must be greater than 0")
        for name in _RESERVED:
            if name in options:
                raise TypeError(f"an Executor takes no {name!r}; see max_workers and chunksize")
        if options.get("nodes") is not None or options.get("launcher"):
            raise TypeError(
                "an Executor takes no 'nodes' or 'launcher', since each call runs on one node; "
                "use Client.submit for a command on several nodes"
            )
        self._client = Client(node)
        self._max_workers = max_workers
        self._options: dict[str, Option] = {"cpus": 1, **options}
        self._workspace = Workspace(Environment(options), self._options)
        self._queue = JobQueue(self._workspace.sweep, self._workspace.remove)

    @functools.cached_property
    def slots(self) -> int:
        """An estimate of how many calls can run at once."""
        nodes = [node for node in self._client.nodes() if node["state"] == "alive"]
        count = max(1, sum(_slots(node, self._options) for node in nodes))
        return min(count, self._max_workers or count)

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Runs one call as a task. The function and its arguments are pickled now."""
        future: Future[T] = Future()
        self.start([Call(fn, args, kwargs)], [future], chunksize=1)
        return future

    def map(
        self,
        fn: Callable[..., T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
    ) -> Iterator[T]:
        """Runs all calls as one array, `chunksize` in each member, and yields results in order.

        An exception, a timeout, or closing the iterator cancels the array.
        """
        if chunksize is not None and chunksize < 1:
            raise ValueError("chunksize must be greater than 0")
        deadline = None if timeout is None else time.monotonic() + timeout
        calls = [Call(fn, arguments, {}) for arguments in zip(*iterables, strict=False)]
        futures: list[Future[T]] = [Future() for _ in calls]
        if calls:
            self.start(calls, futures, chunksize or self.chunksize(len(calls), _MEMBERS_PER_SLOT))
        return _in_order(futures, deadline)

    def chunksize(self, calls: int, members_per_slot: int) -> int:
        """How many calls share a member, so that few pay for starting Python and its imports."""
        if any(self._options.get(name) for name in _PER_CALL):
            return 1
        return math.ceil(calls / (members_per_slot * self.slots))

    def start(self, calls: Sequence[Call], futures: Sequence[Future[Any]], chunksize: int) -> None:
        """For backends: runs calls as one job, which settles these futures."""
        self._queue.refuse_if_closed()
        jobs_max = min(self._max_workers or 2 * self.slots, JOBS_MAX)
        parts = [slice(first, first + chunksize) for first in range(0, len(calls), chunksize)]
        plan = self._workspace.plan([calls[part] for part in parts], self._max_workers)
        self._queue.add(Job(self._client, plan, [futures[part] for part in parts]), jobs_max)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls. `cancel_futures` also stops those that run."""
        self._queue.close(wait, cancel_futures)

    def __exit__(
        self,
        exc_type: type[BaseException] | None,
        exc_val: BaseException | None,
        exc_tb: TracebackType | None,
    ) -> None:
        self.shutdown(cancel_futures=isinstance(exc_val, KeyboardInterrupt))


def _slots(node: Mapping[str, Any], options: Mapping[str, Option]) -> int:
    cpus, gpus = str(options["cpus"] or 1), int(str(options.get("gpus") or 0))
    cores = float(cpus[:-1]) / 1000 if cpus.endswith("m") else float(cpus)
    if not cores > 0:
        raise ValueError("cpus must be greater than 0")
    count = int((node.get("cpus") or 0) / cores)
    offered = int(node.get("resources", {}).get("gpu", {}).get("total", 0))
    return min(count, offered // gpus) if gpus else count


def _in_order(futures: list[Future[T]], deadline: float | None) -> Iterator[T]:
    futures.reverse()
    try:
        while futures:
            result = futures[-1].result(None if deadline is None else deadline - time.monotonic())
            futures.pop()
            yield result
    finally:
        for future in futures:
            future.cancel()

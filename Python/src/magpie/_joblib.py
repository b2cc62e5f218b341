"""The joblib backend "magpie": the calls of a `Parallel` become one array."""

import contextlib
import math
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future as BaseFuture
from typing import Any

from joblib.parallel import ParallelBackendBase

from ._options import Option
from ._packing import Call
from .executor import Executor
from .future import Future

# The most calls in one array. More follow when it has ended.
ARRAY_CALLS_MAX = 100_000
# Fewer than for `map`: joblib's callers are often short beside their imports.
_MEMBERS_PER_SLOT = 2

# The futures of the calls in one of joblib's batches.
Batch = list[Future[Any]]


class Backend(ParallelBackendBase):  # type: ignore[misc]
    """Takes the options of `Executor`. A positive `n_jobs` is its `max_workers`."""

    supports_retrieve_callback = True
    default_n_jobs = -1

    def __init__(self, nesting_level: int | None = None, **options: Option) -> None:
        super().__init__(nesting_level=nesting_level)
        self._options: dict[str, Any] = options
        self._n_jobs: int | None = None
        self._executor: Executor | None = None
        self._lock = threading.RLock()
        self._waiting: list[tuple[Call, Future[Any]]] = []
        self._unfinished = 0

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if n_jobs is not None and n_jobs > 0:
            return n_jobs
        with Executor(**self._options) as executor:
            # With 1, joblib would make the calls itself.
            return max(2, executor.slots + 1 + (n_jobs or -1))

    def configure(self, n_jobs: int | None = 1, parallel: Any = None, **_: object) -> int:
        self.parallel = parallel
        self._n_jobs = n_jobs if n_jobs is not None and n_jobs > 0 else None
        if parallel is not None:
            # joblib holds calls back to save memory, but shared arguments are pickled once here.
            parallel.pre_dispatch = ARRAY_CALLS_MAX
        return self.effective_n_jobs(n_jobs)

    def submit(self, func: Any, callback: Callable[[Batch], None]) -> Batch:
        batch: Batch = [Future() for _ in func.items]

        def report(future: BaseFuture[Any]) -> None:
            if not future.cancelled():
                # The calls of a batch can be in different members.
                if next(countdown) == 0:
                    callback(batch)
                self._call_ended()

        countdown = reversed(range(len(batch)))
        with self._lock:
            for item, future in zip(func.items, batch, strict=True):
                future.add_done_callback(report)
                self._waiting.append((Call(*item), future))
        return batch

    # Its name before joblib 1.5.
    apply_async = submit

    def retrieve_result_callback(self, out: Batch) -> list[Any]:
        return [future.result() for future in out]

    @contextlib.contextmanager
    def retrieval_context(self) -> Iterator[None]:
        self._start_waiting()
        yield

    def abort_everything(self, ensure_ready: bool = True) -> None:
        self.terminate()

    def terminate(self) -> None:
        with self._lock:
            executor, self._executor = self._executor, None
            self._waiting, self._unfinished = [], 0
        if executor:
            executor.shutdown(cancel_futures=True)

    def _call_ended(self) -> None:
        with self._lock:
            self._unfinished -= 1
            if self._unfinished != 0:
                return
            waiting = self._waiting
        try:
            self._start_waiting()
        except Exception as error:
            for _, future in waiting:
                future.set_exception(error)

    def _start_waiting(self) -> None:
        with self._lock:
            waiting, self._waiting = self._waiting, []
            if not waiting:
                return
            self._executor = self._executor or Executor(self._n_jobs, **self._options)
            self._unfinished += len(waiting)
            size = self._executor.chunksize(len(waiting), _MEMBERS_PER_SLOT)
            # Neighbours in a grid cost about the same, so they are dealt out among the members.
            count = math.ceil(len(waiting) / size)
            dealt = [item for first in range(count) for item in waiting[first::count]]
            self._executor.start([call for call, _ in dealt], [future for _, future in dealt], size)

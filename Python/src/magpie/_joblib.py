"""The joblib backend "magpie"."""

from __future__ import annotations

import contextlib
import os
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

from joblib._parallel_backends import AutoBatchingMixin, FallbackToBackend, SequentialBackend
from joblib.parallel import ParallelBackendBase, register_parallel_backend

from ._cluster import Cluster
from ._loop import Loop
from ._options import flags
from ._packing import Call, name_of
from .executor import Executor
from .future import Future

# The executor of the last `Parallel`, by its settings, so that the next can reuse its workers.
_spare: dict[object, Executor] = {}


class Backend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Takes the keywords of `Executor`. A positive `n_jobs` is its `max_workers`."""

    supports_retrieve_callback = True
    default_n_jobs = -1

    def __init__(self, nesting_level: int | None = None, **options: Any) -> None:
        super().__init__(nesting_level=nesting_level)
        self._options = self._keywords = options
        self._lock = threading.RLock()
        # joblib's own backends have their pool under this name.
        self._workers: Executor | None = None
        self._cache_key: object = None
        self._loop: Loop | None = None

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        # Run a nested loop in its worker: the outer loop may hold all the capacity.
        if "_magpie_worker" in sys.modules:
            return 1
        if n_jobs is not None and n_jobs > 0:
            return n_jobs
        slots = Cluster(self._options.get("node"), self._options).slots()
        # With 1, joblib would make the calls itself.
        return max(2, slots + 1 + (n_jobs or -1))

    def configure(self, n_jobs: int | None = 1, parallel: Any = None, **given: Any) -> int:
        self.parallel = parallel
        count = self.effective_n_jobs(n_jobs)
        if count == 1:
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        own: dict[str, Any] = {
            name: given[name] for name in ("initializer", "initargs") if name in given
        }
        limit = None if n_jobs in (None, -1) else count
        self._keywords = {"max_workers": limit, **self._options, **own}
        if self._current_loop().is_array and parallel is not None:
            parallel.pre_dispatch = "all"
        return count

    def start_call(self) -> None:
        self._loop = None

    def compute_batch_size(self) -> int:
        return 1 if self._current_loop().is_array else int(super().compute_batch_size())

    def submit(self, func: Any, callback: Callable[[Any], None]) -> Future[Any]:
        call = Call(_run_batch, (func,), {}, name_of(func.items[0][0]))
        if self._keywords.get("image") or self._keywords.get("rootfs"):
            # An image may lack joblib and this package, and a lambda is pickled by value.
            call = call._replace(
                function=lambda items: [f(*args, **kwargs) for f, args, kwargs in items],
                arguments=(func.items,),
            )
        try:
            (future,) = self._current_loop().add([call])
        except Exception as error:
            # Later batches are submitted by callbacks, where an exception would go unseen.
            if threading.current_thread().name != "magpie":
                raise
            future = Future()
            future.set_exception(error)
        future.add_done_callback(callback)
        return future

    # The name of `submit` before joblib 1.5.
    apply_async = submit

    def retrieve_result_callback(self, out: Future[Any]) -> Any:
        return out.result()

    @contextlib.contextmanager
    def retrieval_context(self) -> Iterator[None]:
        self._current_loop().flush()
        yield

    def abort_everything(self, ensure_ready: bool = True) -> None:
        if executor := self._release():
            executor.shutdown(cancel_futures=True)
        if ensure_ready:
            self._current_loop()

    def terminate(self) -> None:
        self.reset_batch_stats()
        # An executor with an initializer is not reused, since its arguments cannot be compared.
        # Dropping an executor shuts it down.
        if (executor := self._release()) and not self._keywords.get("initializer"):
            _spare.clear()
            _spare[self._cache_key] = executor

    def _release(self) -> Executor | None:
        with self._lock:
            executor, self._workers, self._loop = self._workers, None, None
        return executor

    def _current_loop(self) -> Loop:
        with self._lock:
            if not self._workers:
                words = flags({**self._keywords, "initargs": None})
                self._cache_key = (os.getpid(), os.getcwd(), *words, *os.environ.items())
                self._workers = _spare.pop(self._cache_key, None) or Executor(**self._keywords)
                _spare.clear()
            self._loop = self._loop or self._workers._loop(chunksize=1)
            return self._loop


def _run_batch(batch: Callable[[], object]) -> object:
    """Runs a batch. Unpickling this function imports the module, which registers the backend."""
    return batch()


register_parallel_backend("magpie", Backend)

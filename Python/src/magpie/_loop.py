"""The calls of one `map` or `joblib.Parallel`."""

import itertools
from collections.abc import Sequence
from typing import Any

from ._packing import Call, Packed, Packer
from ._pool import Pool
from ._workspace import Workspace
from .future import Future


class Loop:
    """The calls of a loop share processes, and do not wait for each other's files.

    Calls that need a task each become one array, so that none starts from another's checkpoint.
    """

    def __init__(
        self, executor: object, pool: Pool, workspace: Workspace, is_array: bool, chunksize: int
    ) -> None:
        pool.refuse_if_closed()
        self.is_array = is_array
        # Keep the executor alive, since its finalizer would close the pool.
        self._executor = executor
        self._pool = pool
        self._workspace = workspace
        self._chunksize = chunksize
        self._positions = itertools.count()
        self._start = None if is_array else workspace.local_files.now()
        self._gathered: tuple[list[Packed], list[Future[Any]]] = ([], [])

    def add(self, calls: Sequence[Call]) -> list[Future[Any]]:
        """Adds calls to the loop. If one cannot be pickled, none runs."""
        if not calls:
            return []
        self._pool.refuse_if_closed()
        packed = list(map(Packer(self._workspace.store).pack, calls))
        futures: list[Future[Any]] = []
        file_state = self._start and self._workspace.local_files.since(self._start)
        for call in packed:
            future: Future[Any] = Future()
            futures.append(future)
            if file_state:
                index = next(self._positions) // self._chunksize
                self._pool.add(call, future, file_state, is_fresh=False, index=index)
            else:
                self._gathered[0].append(call)
                self._gathered[1].append(future)
        return futures

    def flush(self) -> None:
        """Submits the array, if there is one."""
        (calls, futures), self._gathered = self._gathered, ([], [])
        if calls:
            self._pool.add_job(calls, futures, self._chunksize)

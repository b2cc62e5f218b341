"""Times pieces of work with one tool, and prints a line of name and seconds for each."""

from __future__ import annotations

import contextlib
import functools
import importlib
import os
import statistics
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import Any

CALLS = 10_000


def identity(number: int) -> int:
    return number


def element(array: Any, index: int) -> float:
    return float(array[index])


def warm_up(_: int) -> object:
    """Returns a value that identifies the worker."""
    importlib.import_module("numpy")
    time.sleep(0.1)
    return os.getenv("MAGPIE_TASK_ID") or os.getpid()


class Pool:
    def __init__(self, executor: Any) -> None:
        self._executor = executor

    def submit(self, function: Callable[..., Any], numbers: Iterable[int], *shared: Any) -> Any:
        futures = [self._executor.submit(function, *shared, number) for number in numbers]
        return [future.result() for future in futures]

    def put(self, value: object) -> Any:
        return importlib.import_module("magpie").put(value)

    def map(self, function: Callable[..., Any], numbers: Iterable[int]) -> Any:
        return list(self._executor.map(function, numbers))

    def close(self) -> None:
        self._executor.shutdown()


class Ray:
    def __init__(self) -> None:
        self._ray = importlib.import_module("ray")
        self._ray.init(include_dashboard=False, logging_level="ERROR")
        self._remote = functools.cache(self._ray.remote)

    def submit(self, function: Callable[..., Any], numbers: Iterable[int], *shared: Any) -> Any:
        remote = self._remote(function)
        return self._ray.get([remote.remote(*shared, number) for number in numbers])

    def put(self, value: object) -> Any:
        return self._ray.put(value)

    def close(self) -> None:
        self._ray.shutdown()


def start(tool: str, **options: Any) -> Pool | Ray:
    if tool == "ray":
        started: Pool | Ray = Ray()
    elif tool == "pool":
        started = Pool(ProcessPoolExecutor(**options))
    else:
        started = Pool(importlib.import_module("magpie").Executor(**options))
    assert started.submit(identity, [0]) == [0]
    return started


@contextlib.contextmanager
def timed(row: str) -> Iterator[None]:
    begin = time.monotonic()
    yield
    print(row, time.monotonic() - begin)


def calls(pool: Pool | Ray, prefix: str = "") -> None:
    with timed(f"{prefix}submit"):
        assert pool.submit(identity, range(CALLS)) == list(range(CALLS))
    trips = []
    for number in range(300):
        begin = time.monotonic()
        pool.submit(identity, [number])
        trips.append(time.monotonic() - begin)
    print(f"{prefix}trip", 1000 * statistics.median(trips))


def shared_array(pool: Pool | Ray, row: str, has_handle: bool) -> None:
    array = importlib.import_module("numpy").random.default_rng().random(100_000_000 // 8)
    with timed(row):
        shared = pool.put(array) if has_handle else array
        assert pool.submit(element, range(100), shared) == list(array[:100])
    if has_handle:
        with timed(f"{row}-again"):
            assert pool.submit(element, range(100), shared) == list(array[:100])


def shared_handle(pool: Pool | Ray, row: str) -> None:
    """Times a handle after one trivial call, and another once each core has a warm worker."""
    shared_array(pool, row, has_handle=True)
    cores = len(os.sched_getaffinity(0))
    assert any(len(set(pool.submit(warm_up, range(4 * cores)))) >= cores for _ in range(100))
    shared_array(pool, f"{row}-warm", has_handle=True)


def grid_search(tool: str) -> None:
    import joblib
    from sklearn.datasets import load_digits
    from sklearn.ensemble import RandomForestClassifier
    from sklearn.model_selection import GridSearchCV

    if tool == "ray":
        importlib.import_module("ray.util.joblib").register_ray()
    grid = {"max_features": [4, 8, 16, 32], "min_samples_leaf": [1, 2, 3, 4, 5]}
    search = GridSearchCV(RandomForestClassifier(random_state=1), grid, n_jobs=-1, refit=False)
    with timed("grid"), joblib.parallel_config(backend="loky" if tool == "pool" else tool):
        search.fit(*load_digits(return_X_y=True))
    print(f"{tool}: best score {search.best_score_:.6f}", file=sys.stderr)


def main(tool: str, work: str, begin: str) -> None:
    options = {"initializer": int} if work.startswith("reused") else {}
    with contextlib.closing(start(tool, **options)) as pool:
        if work in ("nothing", "running"):
            # The calling script passes a start time from before Python started.
            print(work, time.monotonic() - float(begin))
        elif work == "submit":
            calls(pool)
        elif work == "reused":
            calls(pool, prefix="reused-")
        elif work == "map" and isinstance(pool, Pool):
            with timed("map"):
                assert pool.map(identity, range(CALLS)) == list(range(CALLS))
        elif work == "array":
            shared_array(pool, work, has_handle=False)
        elif work in ("put", "reused-put"):
            shared_handle(pool, work)
        elif work == "grid":
            # joblib has workers of its own, except with Ray.
            if isinstance(pool, Pool):
                pool.close()
            grid_search(tool)


if __name__ == "__main__":
    main(*sys.argv[1:])

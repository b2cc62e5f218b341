"""Does one piece of work with one tool, and prints the seconds that it took."""

import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import Any

Map = Callable[[Callable[[int], int], range], list[int]]
CALLS = 10_000


def identity(number: int) -> int:
    return number


@contextlib.contextmanager
def started(tool: str) -> Iterator[Map]:
    if tool == "ray":
        import ray

        ray.init(include_dashboard=False, logging_level="ERROR")

        def ray_map(function: Callable[[int], int], numbers: range) -> list[int]:
            remote = ray.remote(function)
            return list(ray.get([remote.remote(number) for number in numbers]))

        yield ray_map
        ray.shutdown()
        return
    executor: Any = ProcessPoolExecutor
    if tool == "magpie":
        from magpie import Executor as executor
    with executor() as pool:
        yield lambda function, numbers: list(pool.map(function, numbers))


def grid_search(tool: str) -> float:
    import joblib
    from sklearn.datasets import load_digits
    from sklearn.ensemble import RandomForestClassifier
    from sklearn.model_selection import GridSearchCV

    if tool == "ray":
        import importlib

        importlib.import_module("ray.util.joblib").register_ray()
    grid = {"max_features": [4, 8, 16, 32], "min_samples_leaf": [1, 2, 3, 4, 5]}
    search = GridSearchCV(RandomForestClassifier(random_state=1), grid, n_jobs=-1, refit=False)
    begin = time.monotonic()
    with joblib.parallel_config(backend="loky" if tool == "pool" else tool):
        search.fit(*load_digits(return_X_y=True))
    print(f"{tool}: best score {search.best_score_:.6f}", file=sys.stderr)
    return time.monotonic() - begin


def main(tool: str, work: str) -> None:
    with started(tool) as run:
        assert run(identity, range(1)) == [0]
        if work == "first":
            # The caller knows when it began, before Python started.
            print(time.monotonic() - float(sys.argv[3]))
        elif work == "calls":
            begin = time.monotonic()
            assert run(identity, range(CALLS)) == list(range(CALLS))
            print(time.monotonic() - begin)
        else:
            print(grid_search(tool))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])

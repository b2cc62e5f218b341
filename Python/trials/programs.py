"""The programs of Scripts/trials/python. Each fails unless it gets the local result."""

import asyncio
import os
import resource
import sys
import time
from pathlib import Path
from typing import Any

import magpie


def slowly(value: Any, seconds: float = 1) -> Any:
    """On the cluster, prints its node for the trial script, and leaves time for a fault."""
    if node := os.environ.get("MAGPIE_NODE_NAME"):
        print("on", node)
        time.sleep(seconds)
    return value


def grid_search() -> None:
    import joblib
    from sklearn.datasets import load_iris
    from sklearn.model_selection import GridSearchCV
    from sklearn.svm import SVC

    def scores(backend: str) -> list[float]:
        grid = {"C": [0.01, 0.1, 1, 10], "gamma": [0.01, 1]}
        search = GridSearchCV(SVC(), grid, n_jobs=-1, scoring=lambda m, x, y: slowly(m.score(x, y)))
        with joblib.parallel_config(backend=backend):
            return list(search.fit(*load_iris(return_X_y=True)).cv_results_["mean_test_score"])

    assert scores("magpie") == scores("sequential")


def dask_array() -> None:
    import dask.array

    x = dask.array.random.default_rng(1).integers(100, size=(1000, 1000), chunks=200)
    total = (x.map_blocks(slowly) + x.T).sum(axis=0)
    with magpie.Executor() as cluster:
        assert list(total.compute(scheduler=cluster)) == list(total.compute())


def run_in_executor() -> None:
    def write(n: int) -> Path:
        (path := Path(f"{run}-{n}")).write_text(str(slowly(n)))
        return path

    async def read(n: int) -> int:
        return int(
            (await asyncio.get_running_loop().run_in_executor(cluster, write, n)).read_text()
        )

    async def gather() -> list[int]:
        return await asyncio.gather(*map(read, range(25)))

    run = os.getpid()
    with magpie.Executor() as cluster:
        assert asyncio.run(gather()) == list(range(25))


def finished_meanwhile() -> None:
    def work(name: str) -> tuple[float, bytes]:
        begun = time.time()
        time.sleep(10)
        Path(name).write_text(slowly(name, seconds=10))
        return begun, bytes(1 << 20)

    with (
        magpie.Executor(constraint="node=node2") as standing,
        magpie.Executor(constraint="node=node3", max_tasks_per_child=1) as own,
    ):
        submitted = time.time()
        futures = {"standing": standing.submit(work, "standing"), "own": own.submit(work, "own")}
        waiting = standing.submit(abs, -1)
        for name, future in futures.items():
            assert future.result()[0] < submitted + 75, "it ran again after the outage"
            assert Path(name).read_text() == name
        assert waiting.result() == 1


def large_results() -> None:
    with magpie.Executor(constraint="node=node2", memory="1500M") as cluster:
        assert sum(map(len, cluster.map(bytes, [20 << 20] * 50))) == 1000 << 20
        assert resource.getrusage(resource.RUSAGE_SELF).ru_maxrss < 200 << 10
        assert cluster.submit(lambda: b"x" * (1 << 30)).result().count(b"x") == 1 << 30


def busy() -> None:
    with magpie.Executor() as cluster:
        # Start a worker on every node before the first call prints its node.
        list(cluster.map(time.sleep, [1] * 15))
        assert list(cluster.map(slowly, range(200))) == list(range(200))


if __name__ == "__main__":
    globals()[sys.argv[1]]()

"""Prints the MiB that the link `near` carries to give a value to eight running workers."""

from __future__ import annotations

import os
import time
from pathlib import Path

import magpie

WORKERS = 8
SIZE = 100_000_000


def look(value: bytes) -> tuple[str, int]:
    time.sleep(0.3)
    return os.environ["MAGPIE_TASK_ID"], len(value)


def reach_all(cluster: magpie.Executor, value: object, size: int) -> set[str]:
    """Makes calls until every worker has seen the value, and returns the workers."""
    for _ in range(100):
        futures = [cluster.submit(look, value) for _ in range(4 * WORKERS)]
        seen = dict(future.result() for future in futures)
        assert set(seen.values()) == {size}
        if len(seen) == WORKERS:
            return set(seen)
    raise SystemExit(f"the calls never reached {WORKERS} workers")


def sent_bytes() -> int:
    rows = map(str.split, Path("/proc/net/dev").read_text().splitlines())
    return next(int(row[9]) for row in rows if row[0] == "near:")


def main() -> None:
    value = os.urandom(SIZE)
    with magpie.Executor(WORKERS, cpus=0.125) as cluster:
        workers = reach_all(cluster, b"", 0)
        before = sent_bytes()
        if reach_all(cluster, magpie.put(value), SIZE) != workers:
            raise SystemExit("the workers were replaced meanwhile")
        print((sent_bytes() - before) / 2**20)


if __name__ == "__main__":
    main()

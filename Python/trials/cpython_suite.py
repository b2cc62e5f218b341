"""CPython's tests of `ProcessPoolExecutor`, with Magpie's executor in its place."""

import multiprocessing
from typing import Any

from test import test_concurrent_futures as suite

import magpie


class Executor(magpie.Executor):
    """Has the two things of a local pool that the tests' own set-up uses."""

    def __init__(self, *arguments: Any, mp_context: object = None, **options: Any) -> None:
        super().__init__(*arguments, **options)

    @property
    def _broken(self) -> object:
        return self._pool.breakage


class Mixin(suite.ExecutorMixin):
    executor_type = Executor

    def get_context(self) -> object:
        return multiprocessing.get_context("spawn")


def run_python(flag: str, program: str, run: Any = suite.assert_python_ok) -> Any:
    return run(flag, program.replace("from concurrent.futures import", "from magpie import"))


suite.assert_python_ok = run_python
for name in (
    "InitializerMixin",
    "FailingInitializerMixin",
    "ProcessPoolShutdownTest",
    "WaitTests",
    "AsCompletedTests",
    "ProcessPoolExecutorTest",
    "ExecutorDeadlockTest",
):
    globals()[name] = type(name, (getattr(suite, name), Mixin, suite.BaseTestCase), {})

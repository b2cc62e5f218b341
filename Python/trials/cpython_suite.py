"""CPython's tests of `ProcessPoolExecutor`, with Magpie's executor in its place."""

import multiprocessing
from functools import partial
from types import SimpleNamespace
from typing import Any

from test import test_concurrent_futures as suite

import magpie


class Executor(magpie.Executor):
    """Exposes the executor's parts under the private names that the tests use for a local pool."""

    def __init__(self, *arguments: Any, mp_context: object = None, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._processes = self._pool._threads
        self._executor_manager_thread = SimpleNamespace(join=self._pool._wait)
        self._call_queue = SimpleNamespace(join_thread=self._pool._wait)

    @property
    def _broken(self) -> object:
        return self._pool._dispatcher.breakage


class Mixin(suite.ExecutorMixin):
    executor_type = Executor

    def get_context(self) -> object:
        return multiprocessing.get_context("spawn")


def run_python(flag: str, program: str, run: Any = suite.assert_python_ok) -> Any:
    return run(flag, program.replace("from concurrent.futures import", "from magpie import"))


suite.assert_python_ok = run_python
suite.futures = SimpleNamespace(**{**vars(suite.futures), "ProcessPoolExecutor": partial(Executor)})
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

"""The conftest.py of Scripts/trials/python-conformance: chooses the tests to run on Magpie."""

import pytest
from joblib.test import test_parallel

# The tests that are left out, by the reason why they cannot apply.
SKIPPED: dict[str, list[str]] = {
    "it shares a semaphore or a manager with a process of the same machine": [
        "test_processes_terminate",
        "test_saturation",
        "test_ressources_gced_in_workers",
        "test_dispatch_multiprocessing",
        "test_initializer_context",
        "test_initializer_parallel",
    ],
    "it needs a local child process, to kill it or to ask how it was started": [
        "test_killed_child",
        "test_max_tasks_per_child_defaults_to_spawn_context",
    ],
    "it expects arguments as numpy.memmap of a file on the caller's disk": [
        "test_auto_memmap_on_arrays_from_generator",
        "test_memmapping_leaks",
    ],
    "as released, what cannot be unpickled fails its own call, and does not break the pool": [
        "test_error_at_task_unpickle",
        "test_exit_at_task_unpickle",
        "test_error_during_result_unpickle_in_result_handler",
        "test_exit_during_result_unpickle_in_result_handler",
    ],
    "as released, submit itself raises for what cannot be pickled": [
        "test_error_at_task_pickle",
        "test_shutdown_deadlock_pickle",
    ],
    "as released, cancel_futures also stops the calls that run": ["test_cancel_futures"],
}

# pytest reads these lists when it collects the tests. Other lists have every backend.
test_parallel.PROCESS_BACKENDS.append("magpie")
test_parallel.PARALLEL_BACKENDS.append("magpie")


def is_ours(item: pytest.Item) -> bool:
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return item.path.name == "cpython_suite.py" or any("magpie" in repr(value) for value in values)


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    items[:] = filter(is_ours, items)
    for item in items:
        for reason, names in SKIPPED.items():
            if item.originalname in names:
                item.add_marker(pytest.mark.skip(reason=f"{item.name}: {reason}"))

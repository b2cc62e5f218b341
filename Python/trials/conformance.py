"""The conftest.py of Scripts/python-conformance: chooses the tests that run against Magpie."""

import pytest

import magpie  # noqa: F401

# isort: split
from joblib.test import test_parallel

# By the reason why they cannot apply.
SKIPPED: dict[str, list[str]] = {}

# pytest reads these lists when it collects the tests. The others have every registered backend.
test_parallel.PROCESS_BACKENDS.append("magpie")
test_parallel.PARALLEL_BACKENDS.append("magpie")


def is_ours(item: pytest.Item) -> bool:
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return item.path.name == "cpython_suite.py" or any("magpie" in repr(value) for value in values)


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    items[:] = filter(is_ours, items)
    for item in items:
        for reason, names in SKIPPED.items():
            if item.originalname in names or item.name in names:
                item.add_marker(pytest.mark.skip(reason=f"{item.name}: {reason}"))

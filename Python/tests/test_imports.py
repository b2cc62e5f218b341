import subprocess
import sys

import pytest


@pytest.mark.parametrize(
    "start",
    [
        "import joblib, magpie",
        "import magpie, sys; assert not {'joblib', 'numpy'} & set(sys.modules)",
        "import magpie, importlib.util; importlib.util.find_spec('joblib')",
        "import magpie._joblib",
    ],
)
def test_joblib_has_the_backend_in_any_order_of_imports(start):
    program = f"""{start}
import joblib
assert type(joblib.__spec__.loader).__name__ == "SourceFileLoader"
with joblib.parallel_config(backend="magpie", cpus=2):
    assert type(joblib.parallel.get_active_backend()[0]).__module__ == "magpie._joblib"
joblib.Parallel(backend="magpie")
"""
    subprocess.run([sys.executable, "-c", program], check=True)

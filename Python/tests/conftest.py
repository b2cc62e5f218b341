"""One real daemon for all tests. `daemon` and `client` must be on the PATH."""

import os
import shutil
import subprocess
import tempfile
import time

import pytest

import magpie


class Daemon:
    def __init__(self, data: str) -> None:
        self.data = data

    def start(self) -> None:
        options = ["--data-dir", self.data, "--bind", "127.0.0.1:0", "--cpus", "2"]
        self._process = subprocess.Popen(["daemon", "start", *options], stdout=subprocess.PIPE)
        assert self._process.stdout.readline().startswith(b"ready")

    def stop(self) -> None:
        with self._process:
            self._process.terminate()
            self._process.wait()


@pytest.fixture(scope="session")
def daemon():
    if os.geteuid() != 0:
        pytest.skip("containers in these tests need root")
    folder = tempfile.mkdtemp(prefix="magpie-python-")
    daemon = Daemon(f"{folder}/node")
    try:
        daemon.start()
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("MAGPIE_NODE", f"unix:{daemon.data}/api.sock")
            patch.setenv("XDG_CACHE_HOME", f"{folder}/cache")
            yield daemon
    finally:
        daemon.stop()
        subprocess.run(["daemon", "purge", "--data-dir", daemon.data], check=False)
        shutil.rmtree(folder)


@pytest.fixture
def node(daemon):
    return daemon.data


@pytest.fixture
def project(node, tmp_path, monkeypatch):
    folder = tmp_path / "my project"
    folder.mkdir()
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def client(project):
    return magpie.Client()


@pytest.fixture
def label(request):
    return f"test={request.node.originalname[-50:]}"


@pytest.fixture
def cluster(project, label):
    executor = magpie.Executor(label=label, grace=0)
    yield executor
    executor.shutdown(cancel_futures=True)


@pytest.fixture
def until():
    def wait(condition):
        # The limit only bounds a failing test.
        deadline = time.monotonic() + 300
        while not (value := condition()):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        return value

    return wait

"""One real daemon for all tests. `daemon` and `client` must be on the PATH."""

import faulthandler
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

import magpie

# These limits only bound a failing test. The second is for all waits that have none of their own.
WAIT_SECONDS_MAX = 300
PHASE_SECONDS_MAX = 500
# Cleaning up after a missed deadline may block as well.
UNWIND_SECONDS_MAX = 60
LOGS = Path(
    os.environ.get("MAGPIE_TEST_LOGS") or Path(__file__).parents[2] / ".build/test-logs"
).absolute()
DAEMON_LOG = pytest.StashKey[Path]()


def wait_until(condition):
    deadline, pause = time.monotonic() + WAIT_SECONDS_MAX, 0.01
    while not (value := condition()):
        assert time.monotonic() < deadline, f"still false after {WAIT_SECONDS_MAX} s"
        time.sleep(pause := min(1.5 * pause, 1))
    return value


@pytest.hookimpl(wrapper=True)
def within_deadline():
    def expire(*_):
        faulthandler.dump_traceback(2)
        pytest.fail(f"still waiting after {PHASE_SECONDS_MAX} s")

    signal.signal(signal.SIGALRM, expire)
    signal.setitimer(signal.ITIMER_REAL, PHASE_SECONDS_MAX, UNWIND_SECONDS_MAX)
    try:
        return (yield)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


pytest_runtest_setup = pytest_runtest_call = pytest_runtest_teardown = within_deadline


def pytest_unconfigure():
    # Python's exit waits for the calls that a failed test has left, whose daemon is gone.
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.alarm(UNWIND_SECONDS_MAX)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    log = item.config.stash.get(DAEMON_LOG, None)
    # The daemon stops in the teardown of the last test, whichever that is.
    if report.failed and log and ("daemon" in item.fixturenames or report.when == "teardown"):
        LOGS.mkdir(parents=True, exist_ok=True)
        name = re.sub(r"\W+", "-", item.name)[:100]
        folder = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=LOGS))
        folder.chmod(0o755)
        report.sections.append((f"The daemon's log, {report.when}", shutil.copy(log, folder)))
    return report


class Daemon:
    def __init__(self, data: str, log: Path, command=("daemon",)) -> None:
        self._command = command
        self.data = data
        self._log = log
        self._process = None

    def start(self) -> None:
        def is_ready():
            assert self._process.poll() is None, "the daemon has exited"
            return re.search(rb"^ready ", self._log.read_bytes()[offset:], re.MULTILINE)

        options = ["--data-dir", self.data, "--bind", "127.0.0.1:0", "--cpus", "2"]
        options += ["--resource", "gpu=1"]
        with self._log.open("ab") as log:
            offset = log.tell()
            self._process = subprocess.Popen(
                [*self._command, "start", *options], stdout=log, stderr=log
            )
        wait_until(is_ready)

    def stop(self) -> None:
        if self._process:
            self._process.terminate()
            try:
                self._process.wait(WAIT_SECONDS_MAX)
            finally:
                self._process.kill()


@pytest.fixture(scope="session")
def daemon(pytestconfig, tmp_path_factory):
    if os.geteuid() != 0:
        pytest.skip("containers in these tests need root")
    folder = tempfile.mkdtemp(prefix="magpie-python-")
    log = pytestconfig.stash[DAEMON_LOG] = tmp_path_factory.mktemp("daemon") / "daemon.log"
    daemon = Daemon(f"{folder}/node", log)
    try:
        daemon.start()
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("MAGPIE_NODE", f"unix:{daemon.data}/api.sock")
            patch.setenv("XDG_CACHE_HOME", f"{folder}/cache")
            patch.setenv("XDG_STATE_HOME", f"{folder}/state")
            yield daemon
    finally:
        daemon.stop()
        subprocess.run(["daemon", "purge", "--data-dir", daemon.data], check=False)
        shutil.rmtree(folder)


@pytest.fixture
def rootless(project, pytestconfig):
    """The address of a second cluster, whose node has no cgroups."""
    with tempfile.TemporaryDirectory(prefix="magpie-rootless-") as folder:
        shutil.chown(folder, "nobody")
        # The build folder may be closed to that user.
        program = Path(shutil.which("daemon")).resolve()
        for path in (program, *filter(Path.is_file, program.parent.glob("magpie-*"))):
            shutil.copy(path, folder)
        command = ["setpriv", "--reuid=nobody", "--regid=65534", "--clear-groups"]
        command += ["env", "-C", folder, f"HOME={folder}", f"{folder}/daemon"]
        daemon = Daemon(f"{folder}/node", pytestconfig.stash[DAEMON_LOG], command)
        try:
            daemon.start()
            yield f"unix:{daemon.data}/api.sock"
        finally:
            daemon.stop()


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
def single(project, label, lasting_workers):
    executor = magpie.Executor(1, label=label, grace=0)
    yield executor
    executor.shutdown(cancel_futures=True)


@pytest.fixture
def lasting_workers(monkeypatch):
    """Keeps workers from retiring, as they would between two steps on a slow machine."""
    monkeypatch.setattr("magpie._dispatcher.IDLE_SECONDS", PHASE_SECONDS_MAX)
    monkeypatch.setattr("magpie._standing.IDLE_SECONDS", PHASE_SECONDS_MAX)
    monkeypatch.setattr("magpie._standing.TIME_SLICE_SECONDS", PHASE_SECONDS_MAX)


@pytest.fixture
def until():
    return wait_until

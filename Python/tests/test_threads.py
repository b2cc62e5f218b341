"""Threads that an import starts, or that a call leaves behind."""

import atexit
import os
import subprocess
import sys
import sysconfig
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import magpie

NATIVE = """
import ctypes, queue
libc, thread = ctypes.CDLL(None), ctypes.c_ulong()
questions, answers = queue.SimpleQueue(), queue.SimpleQueue()
@ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_void_p)
def serve(_):
    while n := questions.get():
        answers.put(-n)
libc.pthread_create(ctypes.byref(thread), None, serve, None)
def negate(n):
    questions.put(n)
    return answers.get()
"""
LIBRARIES = {
    "native": NATIVE,
    "ended_by_the_call": f"""{NATIVE}
def negate(n):
    questions.put(n), questions.put(0)
    libc.pthread_join(thread, None)
    return answers.get()
""",
    "pool": """
import concurrent.futures
pool = concurrent.futures.ThreadPoolExecutor(1)
pool.submit(int).result()
def negate(n):
    return pool.submit(lambda: -n).result()
""",
}


@pytest.fixture
def executor(project, lasting_workers):
    """Makes executors that do not wait for the calls of a failed test."""

    def make(**options):
        made.append(magpie.Executor(1, grace=0, **options))
        return made[-1]

    made = []
    yield make
    for each in made:
        each.shutdown(cancel_futures=True)


@pytest.mark.parametrize("kind", LIBRARIES)
def test_a_library_that_starts_threads_works_in_each_call(executor, project, monkeypatch, kind):
    packages = Path(sysconfig.get_path("purelib", "posix_user", {"userbase": project}))
    packages.mkdir(parents=True)
    (packages / "plain.py").touch()
    (packages / "threaded.py").write_text(f"import plain\n{LIBRARIES[kind]}")
    monkeypatch.syspath_prepend(packages)
    cluster = executor(env={"PYTHONUSERBASE": "/work"})
    for n in (1, 2, 3):
        assert cluster.submit(lambda n: __import__("threaded").negate(n), n).result() == -n
    cluster.submit(exec, "import plain", {}).result()
    assert cluster.submit(lambda: "plain" in sys.modules).result()


def test_numpy_is_preloaded_despite_its_threads_and_those_of_the_call(executor):
    def multiply():
        was_loaded = "numpy" in sys.modules
        import numpy

        threading.Thread(target=time.sleep, args=[3600], daemon=True).start()
        return was_loaded, float((numpy.ones((300, 300)) @ numpy.ones((300, 300)))[0, 0])

    cluster = executor(env={"OPENBLAS_NUM_THREADS": 2})
    assert [cluster.submit(multiply).result() for _ in range(2)] == [(False, 300), (True, 300)]


@pytest.mark.parametrize("calls_per_process", [None, 1, 2])
@pytest.mark.parametrize("method", ["submit", "map"])
def test_a_sleeping_thread_holds_nothing_up(executor, capsys, method, calls_per_process):
    def leave(n):
        if n:
            ThreadPoolExecutor(1, "pooled").submit(time.sleep, 3600)
        else:
            threading.Thread(target=time.sleep, args=[3600], name="sleeper").start()
        file = open(f"file-{n}", "w")  # noqa: SIM115
        file.write("call")
        atexit.register(file.write, ", exit")
        vars(sys)[file.name] = file
        return n

    cluster = executor(max_tasks_per_child=calls_per_process)
    if method == "map":
        assert list(cluster.map(leave, range(2))) == [0, 1]
    else:
        assert [cluster.submit(leave, n).result() for n in range(2)] == [0, 1]
    cluster.shutdown()
    assert [path.read_text() for path in Path().glob("file-*")] == ["call, exit"] * 2
    errors = capsys.readouterr().err
    assert all(text in errors for text in ["(idle for", "sleeper", "pooled"])


def test_a_thread_finishes_its_file_after_the_result(single, capsys):
    def write():
        with open("rows", "w", buffering=1) as rows:
            while not os.path.exists("/tmp/enough"):
                print("row", file=rows)
                time.sleep(0.01)
            rows.write("end")

    single.submit(lambda: threading.Thread(target=write).start()).result()
    assert "arrives after the result" in capsys.readouterr().err
    single.submit(Path("/tmp/enough").touch).result()
    single.shutdown()
    assert [path.read_text()[-7:] for path in Path().glob("rows*")] == ["row\nend"]
    assert "stopped" not in capsys.readouterr().err


def test_a_task_waits_for_a_thread_whose_child_writes(executor):
    script = "for n in $(seq 12); do printf x; sleep 0.25; done >rows"
    cluster = executor(max_tasks_per_child=1)
    cluster.submit(lambda: threading.Thread(target=os.system, args=[script]).start()).result()
    assert Path("rows").read_text() == "x" * 12


def test_a_thread_that_is_never_idle_is_stopped_though_a_handler_waits_for_it():
    program = """
import atexit, threading, time
from magpie._worker import exiting
exiting.THREADS_SECONDS_MAX = exiting._HANDLERS_SECONDS_MAX = 0
def beat():
    while True:
        print(flush=True), time.sleep(0.01)
(thread := threading.Thread(target=beat, name="heart")).start()
atexit.register(thread.join)
exiting.join_threads(exit_code=3)
"""
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert ended.returncode == 3 and "(still busy after 0 s): heart" in ended.stderr

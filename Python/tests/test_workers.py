"""Standing workers must behave like a local pool."""

import concurrent.futures
import functools
import os
import pickle
import random
import re
import socket
import subprocess
import sys
import time
import weakref
from concurrent.futures.process import BrokenProcessPool
from pathlib import Path

import joblib
import numpy
import pytest

import magpie
from magpie._outcomes import task_error
from magpie._session import Session

model = None


def task_of(executor):
    return executor.submit(os.getenv, "MAGPIE_TASK_ID").result()


def test_submit_forks_afresh_map_reuses_its_process_and_a_crash_fails_one_call(single):
    def draw():
        import numpy.random

        sys.calls = getattr(sys, "calls", 0) + 1
        return sys.calls, random.random(), numpy.random.rand()

    first = task_of(single)
    futures = [single.submit(draw) for _ in range(20)]
    crash = single.submit(os._exit, 3)
    futures += [single.submit(draw) for _ in range(20)]
    assert [len({future.result()[n] for future in futures}) for n in range(3)] == [1, 40, 40]
    assert isinstance(crash.exception(), BrokenProcessPool)
    assert (crash.exception().exit_code, crash.task_id, futures[-1].task_id) == (3, first, first)
    assert list(single.map(lambda _: draw()[0], range(3))) == [1, 2, 3]


def test_a_worker_that_only_fails_leaves_the_calls_to_another(project, lasting_workers):
    def fail():
        raise ValueError(os.environ["MAGPIE_TASK_ID"])

    def train(bad):
        return fail() if os.environ["MAGPIE_TASK_ID"] == bad else time.sleep(0.1)

    with magpie.Executor(2) as cluster:
        error = cluster.submit(fail).exception()
        futures = [cluster.submit(train, str(error)) for _ in range(20)]
    assert "\non node " in str(error.__cause__)
    assert 1 <= sum(future.exception() is not None for future in futures) <= 3
    with magpie.Executor(2) as cluster:
        futures = [cluster.submit(fail) for _ in range(20)]
    assert all(isinstance(future.exception(), ValueError) for future in futures)


def test_an_initializer_sets_globals_once_in_each_process(project, lasting_workers):
    def load(first):
        global model
        model = [first]

    def score(n):
        model.append(n)
        return model

    with magpie.Executor(1, initializer=load, initargs=["m"], max_tasks_per_child=2) as cluster:
        scores = [cluster.submit(score, n).result() for n in range(3)]
    assert scores == [["m", 0], ["m", 0, 1], ["m", 2]]
    with magpie.Executor(initializer=lambda: 1 / 0) as cluster:
        with pytest.raises(BrokenProcessPool, match="ZeroDivisionError"):
            cluster.submit(abs, 1).result()
        with pytest.raises(BrokenProcessPool):
            cluster.submit(abs, 1)


@pytest.mark.parametrize("options", [{}, {"max_tasks_per_child": 1}, {"download": "out/*.bin"}])
def test_a_file_arrives_before_the_result_that_names_it(project, options):
    def write(n):
        os.makedirs("out", exist_ok=True)
        Path(f"out/{n}.bin").write_bytes(os.urandom(4 << 20))
        Path("other").touch()
        return f"out/{n}.bin"

    with magpie.Executor(**options) as cluster:
        assert [os.path.getsize(name) for name in cluster.map(write, range(3))] == [4 << 20] * 3
    assert os.path.exists("other") == ("download" not in options)


def test_calls_that_write_one_path_keep_all_versions(single, project, capsys):
    def write(text):
        Path("same").write_text(text)
        with open("rows", "a") as rows:
            rows.write(text)

    list(single.map(write, "abc"))
    assert sorted(path.read_text() for path in project.glob("same*")) == ["a", "b", "c"]
    assert [path.read_text() for path in project.glob("rows*")] == ["abc"]
    assert "several calls wrote same" in capsys.readouterr().err
    single.submit(write, "d").result()
    assert Path("same").read_text() == "d"


def test_a_later_worker_keeps_the_version_of_an_earlier_one(single, project, until):
    single.submit(Path("same").write_text, "a")
    stuck = single.submit(time.sleep, 600)
    last = single.submit(Path("same").write_text, "b")
    until(lambda: stuck.running() and Path("same").exists())
    stuck.cancel()
    last.result()
    assert sorted(path.read_text() for path in project.glob("same*")) == ["a", "b"]


def test_only_a_local_change_takes_a_new_worker(single):
    with open("run.log", "w") as log:
        first = task_of(single)
        single.submit(Path("data").write_text, "old").result()
        print("a line", file=log, flush=True)
        assert task_of(single) == first
    Path("data").write_text("new")
    assert single.submit(Path("data").read_text).result() == "new"


def test_an_error_and_printed_output_come_at_once_and_results_are_freed(single, capsys, until):
    for result in single.map(numpy.zeros, [100_000] * 3):
        kept = weakref.ref(result)
        del result
        until(lambda kept=kept: kept() is None)
    with pytest.raises(ValueError):
        next(single.map(time.sleep, [-1] + [600] * 79))
    single.submit(lambda: (print("begun"), time.sleep(600)))
    until(lambda: "begun" in capsys.readouterr().out)


def test_calls_behind_a_slow_one_go_to_another_worker(cluster):
    cluster.submit(time.sleep, 0).result()
    futures = [cluster.submit(time.sleep, seconds) for seconds in [600] + [0] * 20]
    assert not concurrent.futures.wait(futures[1:], timeout=300).not_done
    assert cluster._max_workers == 2


def test_input_is_read_lazily(project):
    numbers = iter(range(100))
    with magpie.Executor() as cluster:
        assert next(cluster.map(abs, numbers, buffersize=2)) == 0
    assert next(numbers) == 3
    parallel = joblib.Parallel(2, backend="magpie", return_as="generator", pre_dispatch=4)
    results = parallel(joblib.delayed(time.sleep)(0 if n == 4 else 600) for n in numbers)
    next(results)
    with pytest.warns(match="cancelled"):
        results.close()
    assert next(numbers) <= 10


def test_modules_on_pythonpath_and_ignored_ones_are_found(project, monkeypatch):
    subprocess.run(["git", "init", "-q"], check=True)
    Path(".gitignore").write_text("made*.py\n")
    for path in map(Path, ["made.py", "src/made_too.py", "../library/far.py"]):
        path.parent.mkdir(exist_ok=True)
        path.write_text("n = 1")
        monkeypatch.syspath_prepend(path.parent.resolve())
    monkeypatch.setenv("PYTHONPATH", str(project.parent / "library"))
    with magpie.Executor(1) as cluster:
        assert sum(cluster.map(lambda name: __import__(name).n, ["made", "made_too", "far"])) == 3


def test_an_edit_of_an_ignored_file_that_imports_need_reaches_the_next_call(project, monkeypatch):
    subprocess.run(["git", "init", "-q"], check=True)
    Path(".gitignore").write_text("*.so.6\n*.egg-info\n*.mo\n")
    names = ["pkg/libm.so.6", "pkg.egg-info/PKG-INFO", "pkg/locale/de/LC_MESSAGES/pkg.mo"]
    for path in map(Path, [*names, "pkg/__init__.py", "pkg/locale/de/LC_MESSAGES/pkg.po"]):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    monkeypatch.syspath_prepend(project)
    with magpie.Executor(1) as cluster:
        task_of(cluster)
        for path in map(Path, names):
            path.write_text("new")
            assert cluster.submit(path.read_text).result() == "new", path


def test_asking_for_the_id_gives_a_call_its_own_task(cluster, client, until):
    alone, other = cluster.submit(time.sleep, 600), cluster.submit(abs, -1)
    client.cancel(until(lambda: alone.task_id))
    assert isinstance(alone.exception(), magpie.TaskError)
    assert other.result() == 1 and other.task_id != alone.task_id


def test_an_error_has_the_last_state_of_a_progress_bar_and_the_ends_of_a_long_line() -> None:
    task = magpie.Task("a", "failed", None, (), None, 1, "", {})
    log = "".join(f"\r{n}" for n in range(30_000)) + f"\r\n<{'x' * 9999}>\nError\n"
    lines = str(task_error(task, log)).split("\n")[1:]
    assert lines == ["29999", f"<{'x' * 499}…{'x' * 499}>", "Error"]


def test_a_call_that_kills_its_whole_task_fails_alone(single):
    def work(n):
        return os.kill(os.getppid(), 9) if n == 10 else n

    futures = [single.submit(work, n) for n in range(20)]
    assert [n for n, future in enumerate(futures) if future.exception()] == [10]


def test_a_notice_says_why_no_worker_starts(project, capsys, until):
    parts = []

    def errors():
        parts.append(capsys.readouterr().err)
        return "".join(parts)

    with magpie.Executor(gpus=2) as cluster:
        future = cluster.submit(abs, 1)
        try:
            until(lambda: re.search("no worker can start.*gpu", errors(), re.I))
        finally:
            future.cancel()
    reason = re.search("no worker can start yet: ([^;\n]*)", errors())[1]
    assert errors().count(reason) == 1 and "client:\n" not in errors()


def test_a_busy_worker_yields_to_a_waiting_task(client, monkeypatch):
    monkeypatch.setattr("magpie._standing.TIME_SLICE_SECONDS", 0)
    monkeypatch.setattr("magpie._cluster._FRESH_SECONDS", 0)
    with magpie.Executor(cpus=2) as cluster:
        results = cluster.map(time.sleep, [0.1] * 6000)
        next(results)
        assert client.wait(client.submit(["true"], cpus=1), timeout=300).state == "complete"
        results.close()


def test_a_worker_serves_nobody_without_the_secret(single, client):
    task = client.status(task_of(single))
    words = client.command_line("forward", task.id, f"0:{task.command[-1]}")
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as forward:
        try:
            port = int(forward.stdout.readline().rpartition(":")[2])
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(bytes(64))
                assert len(connection.makefile("rb").read(65)) == 64
        finally:
            forward.kill()


def test_a_restart_of_the_daemon_repeats_and_loses_nothing(single, daemon, capsys):
    results = single.map(lambda n: print(n) or time.sleep(0.02) or bytes([n]) * 70_000, range(50))
    first = next(results)
    daemon.stop()
    late = single.submit(abs, -1)
    daemon.start()
    assert [first, *results] == [bytes([n]) * 70_000 for n in range(50)]
    assert late.result() == 1
    assert capsys.readouterr().out.split() == [str(n) for n in range(50)]


def test_a_notice_says_that_a_preempted_call_runs_again(client, capsys, until, lasting_workers):
    with magpie.Executor(1, cpus=2, preemptible=True, grace=0) as cluster:
        first = task_of(cluster)
        future = cluster.submit(
            lambda: print("begun") or time.sleep(600 * (os.getenv("MAGPIE_TASK_ID") == first))
        )
        until(lambda: "begun" in capsys.readouterr().out)
        client.submit(["true"], cpus=1, priority=1)
        future.result()
    assert re.search(f"worker {first} .*runs again: <lambda>", capsys.readouterr().err)


def test_a_limit_of_one_task_fails_no_call(cluster, client, capsys, until):
    def limits(*words):
        subprocess.run(client.command_line("limits", *words, "--default"), check=True)

    until(lambda: all(task.ended for task in client.list()))
    limits("set", "--tasks=1", "--cpus=0")
    try:
        results = cluster.map(abs, [-1, -2])
        last = cluster.submit(abs, -3)
        until(lambda: last.done() or "no more workers" in capsys.readouterr().err)
        limits("set", "--cpus=unlimited")
        assert [*results, last.result()] == [1, 2, 3]
        Path("data").write_text("new")
        assert cluster.submit(Path("data").read_text).result() == "new"
        limits("set", "--tasks=0")
        Path("data").unlink()
        with pytest.raises(magpie.ClientError, match="limit"):
            cluster.submit(abs, 1).result()
    finally:
        limits("unset")


def test_a_cancel_repeats_no_call_whose_files_are_on_their_way(single, monkeypatch, until):
    def write(name):
        Path(name).touch()
        return os.getenv("MAGPIE_TASK_ID")

    def deliver_late(session, wanted):
        if session.is_stuck or session.token != token:
            deliver(session, wanted)

    first, deliver = single.submit(os.getenv, "MAGPIE_FENCING_TOKEN"), Session.deliver
    token = first.result()
    monkeypatch.setattr(Session, "deliver", deliver_late)
    futures = [single.submit(write, name) for name in "ab"]
    stuck = single.submit(lambda: print("begun") or time.sleep(600))
    until(lambda: "begun" in magpie.Client().logs(first.task_id))
    stuck.cancel()
    assert [future.result() for future in futures] == [first.task_id] * 2


def test_workers_agree_on_the_hash_of_a_string(single, monkeypatch):
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    first = single.submit(hash, "word")
    first.result()
    Path("change").touch()
    second = single.submit(hash, "word")
    assert first.result() == second.result() and first.task_id != second.task_id


@pytest.mark.parametrize("size", [0, 100_000])
def test_a_result_leaves_the_callers_class_as_it_is(single, monkeypatch, size):
    class Report:
        count = 0

        def model(self):
            return model

    def make():
        class Remote:
            count = 2

        Report.count = 1
        return Report(), Remote(), bytes(size)

    report, remote, _ = single.submit(make).result()
    monkeypatch.setitem(globals(), "model", "later")
    assert (report.model(), Report.count, remote.count) == ("later", 0, 2)


def test_a_cached_function_travels(single):
    @functools.lru_cache(maxsize=50)
    def fibonacci(n):
        return n if n < 2 else fibonacci(n - 1) + fibonacci(n - 2)

    future = single.submit(lambda: (fibonacci(20), fibonacci.cache_info()[1:3]))
    assert future.result() == (6765, (21, 50))


def test_arguments_that_need_one_disk_are_named(single, capsys):
    for size in (4, 100_000):
        single.submit(len, numpy.memmap(f"out-{size}", mode="w+", shape=size))
        assert re.search(f"out-{size}.*not reach", capsys.readouterr().err)
    Path("in").write_text("data")
    single.submit(len, numpy.memmap("in", mode="r"))
    assert "memmap" not in capsys.readouterr().err
    store = type("File", (), {"__module__": "partd.file", "path": "/tmp/a.partd"})()
    with pytest.raises(pickle.PicklingError, match=r"dataframe\.shuffle\.method"):
        single.submit(len, [store])


def test_open_and_mapped_files_come_back_whole_and_removed_ones_are_named(single, capsys):
    def leave_open():
        sys.rows = open("rows", "w")  # noqa: SIM115
        sys.rows.write("row")

    def mark(n):
        if n == 0:
            sys.marks = numpy.memmap("marks", mode="w+", shape=3)
        sys.marks[n] = 7

    single.submit(leave_open).result()
    assert Path("rows").read_text() == "row"
    single.submit(os.remove, "rows").result()
    assert "a call removed rows" in capsys.readouterr().err
    list(single.map(mark, range(3)))
    single.shutdown()
    assert Path("marks").read_bytes() == bytes([7] * 3)
    assert "marks is mapped" in capsys.readouterr().err

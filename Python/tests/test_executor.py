import concurrent.futures
import functools
import importlib
import os
import signal
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

import joblib
import numpy
import pytest

import magpie
from magpie._worker.channel import Channel


def received(node):
    metrics = subprocess.check_output(
        ["curl", "-s", "--unix-socket", f"{node}/api.sock", "http://node/metrics"], text=True
    )
    return sum(
        float(line.split()[-1])
        for line in metrics.splitlines()
        if line.startswith("magpie_blob_received_bytes_total")
    )


def test_a_call_runs_in_a_container_with_the_environment_and_local_classes(cluster, capsys):
    @dataclass
    class Point:
        x: int

    def move(point, by):
        print("moving")
        return Point(point.x + int(numpy.sum(by))), os.getcwd(), os.uname().nodename

    assert cluster.submit(move, Point(1), by=[2, 3]).result() == (Point(6), "/work", "magpie")
    assert capsys.readouterr().out == "moving\n"


def test_map_shares_a_worker_for_each_slot(cluster, client, label, lasting_workers):
    squares = cluster.map(lambda a, b: a * b, range(1000), range(2000))
    assert list(squares) == [n * n for n in range(1000)]
    assert list(cluster.map(abs, [])) == []
    assert len(client.list(label=label)) in (1, 2)


def test_a_timeout_is_for_each_call(project):
    with magpie.Executor(timeout="1h") as cluster:
        members = cluster.map(lambda _: os.environ["MAGPIE_ARRAY_INDEX"], range(9))
        assert list(members) == list("012345678")


@pytest.mark.parametrize("own", [None, 1])
def test_results_of_map_come_before_its_task_ends(client, until, own):
    label = f"own={own}"
    cluster = magpie.Executor(1, max_tasks_per_child=own, label=label, grace=0)
    results = cluster.map(lambda n: print(n) or time.sleep(n), [0, 600])
    assert next(results) is None
    until(lambda: own or "600" in client.logs(client.list(label=label)[0].id))
    results.close()
    cluster.shutdown()
    assert [task.state for task in client.list(label=label)] == ["canceled"]


def test_the_project_and_imported_modules_travel_and_files_come_back(project, monkeypatch):
    (project / "src").mkdir()
    (project / "src/inside.py").write_text("def read(): return open('data').read()")
    (project / "data").write_text("rows")
    (project.parent / "outside.py").write_text("def twice(text): return text * 2")
    monkeypatch.syspath_prepend(project / "src")
    monkeypatch.syspath_prepend(project.parent)
    outside = importlib.import_module("outside")

    def work():
        import inside

        Path("model").write_text(outside.twice(inside.read()))

    with magpie.Executor() as cluster:
        cluster.submit(work).result()
        assert (project / "model").read_text() == "rowsrows"
    assert sorted(os.listdir(project)) == ["data", "model", "src"]


def test_the_home_folder_is_not_sent_unasked(project, monkeypatch):
    monkeypatch.setenv("HOME", str(project))
    (project / "private").touch()
    with pytest.warns(match="is not sent"), magpie.Executor() as cluster:
        assert not cluster.submit(os.path.exists, "private").result()


def test_a_shared_argument_travels_once_and_calls_cannot_change_it(
    project, node, monkeypatch, lasting_workers
):
    def count(channel, path, send_file=Channel.send_file):
        streamed.append(os.path.getsize(path))
        send_file(channel, path)

    streamed = []
    monkeypatch.setattr(Channel, "send_file", count)
    cluster = magpie.Executor(1)
    data = numpy.random.default_rng(1).integers(0, 256, 8 << 20, dtype="uint8")
    total = int(data.sum())

    def spoil(config):
        before = int(config["data"].sum())
        config["data"][:] = 0
        return before + config["n"]

    cluster.submit(abs, 1).result()
    before = received(node)
    configs = [{"data": data, "n": n} for n in range(20)]
    assert list(cluster.map(spoil, configs)) == [total + n for n in range(20)]
    futures = [cluster.submit(functools.partial(spoil, config)) for config in configs[:3]]
    assert [future.result() for future in futures] == [total, total + 1, total + 2]
    cluster.shutdown()
    assert data.nbytes <= received(node) - before + sum(streamed) < 1.5 * data.nbytes


def test_equal_arguments_stay_apart_and_the_same_one_stays_one(cluster):
    a, b = numpy.zeros(100_000), numpy.zeros(100_000)
    check = cluster.submit(
        lambda x, y, z: (x is y, x is z[0], numpy.shares_memory(x, y)), a, b, [a]
    )
    assert check.result() == (False, True, False)


def test_an_exception_has_its_remote_traceback(cluster):
    def divide(n):
        return 1 / n

    results = cluster.map(divide, [1, 0], chunksize=2)
    assert next(results) == 1
    with pytest.raises(ZeroDivisionError) as raised:
        next(results)
    assert "test_executor.py" in str(raised.value.__cause__)
    assert "in divide" in str(raised.value.__cause__)


def test_what_cannot_be_pickled_is_an_error(cluster):
    class Odd(Exception):
        def __init__(self, a, b):
            super().__init__(f"{a} and {b}")

    def fail():
        raise Odd(1, 2)

    with pytest.raises(TypeError, match="lock"):
        cluster.submit(print, threading.Lock())
    with pytest.raises(TypeError, match="lock"):
        cluster.submit(lambda: threading.Lock()).result()
    with pytest.raises(magpie.RemoteError, match="1 and 2"):
        cluster.submit(fail).result()


def test_a_killed_task_raises_its_reason_and_keeps_earlier_results(project):
    with magpie.Executor(memory="100M") as cluster:
        results = cluster.map(lambda size: len(b"x" * size), [1, 2, 3, 1 << 30], chunksize=2)
        assert [next(results) for _ in range(3)] == [1, 2, 3]
        with pytest.raises(magpie.TaskError, match="memory") as raised:
            next(results)
    assert raised.value.exit_code == 137


def test_futures_complete_time_out_and_cancel(cluster, client, until):
    slow, quick = cluster.submit(time.sleep, 600), cluster.submit(abs, -1)
    assert next(concurrent.futures.as_completed([slow, quick])) is quick
    until(slow.running)
    with pytest.raises(concurrent.futures.TimeoutError):
        slow.result(timeout=0.01)
    assert slow.cancel()
    assert concurrent.futures.wait([slow], timeout=0).done == {slow}
    assert client.wait(slow.task_id).state == "canceled"


def test_a_call_that_is_canceled_while_it_waits_is_never_submitted(project, client, label, until):
    with magpie.Executor(1, label=label, grace=0) as cluster:
        first, second = cluster.submit(time.sleep, 600), cluster.submit(abs, 1)
        until(first.running)
        assert second.cancel() and first.cancel()
    assert [task.id for task in client.list(label=label)] == [first.task_id]
    with pytest.raises(RuntimeError, match="after shutdown"):
        cluster.submit(abs, 1)


def test_a_cancel_from_outside_is_an_error(cluster, client, until):
    future = cluster.submit(time.sleep, 600)
    until(future.running)
    client.cancel(future.task_id)
    with pytest.raises(magpie.TaskError, match="canceled"):
        future.result()


@pytest.mark.parametrize(
    ("program", "number"),
    [
        ("with cluster: list(cluster.map(sleep, [600] * 3))", signal.SIGINT),
        ("concurrent.futures.wait([cluster.submit(sleep, 600)])", signal.SIGINT),
        ("list(cluster.map(sleep, [600] * 3))", signal.SIGKILL),
    ],
)
def test_tasks_end_with_python(client, until, program, number):
    label = f"program={os.urandom(4).hex()}"
    prelude = f"import concurrent.futures, magpie, time; cluster = magpie.Executor(1, {label=})\n"
    prelude += "def sleep(seconds): print('begun'); time.sleep(seconds)\n"
    with subprocess.Popen([sys.executable, "-c", prelude + program]) as python:
        try:
            (task,) = until(lambda: client.list(label=label, state="running"))
            until(lambda: "begun" in client.logs(task.id))
        finally:
            python.send_signal(number)
    assert client.wait(task.id, timeout=300).state == "canceled"


def test_a_wrong_option_is_named(project):
    with pytest.raises(TypeError, match="detach"):
        magpie.Executor(detach=True)
    with pytest.raises(TypeError, match="each call runs on one node"):
        magpie.Executor(nodes=2)
    with pytest.raises(magpie.ClientError, match="memroy"):
        magpie.Executor(memroy="1G")
    with magpie.Executor(memory="x") as cluster, pytest.raises(magpie.ClientError, match="memory"):
        cluster.submit(abs, 1).result()


@pytest.mark.parametrize("batch_size", ["auto", 3])
def test_joblib_shares_a_worker_for_each_slot(client, batch_size, lasting_workers):
    label = f"batch={batch_size}"
    with joblib.parallel_config(backend="magpie", label=label):
        parallel = joblib.Parallel(n_jobs=-1, batch_size=batch_size)
        results = parallel(joblib.delayed(lambda n: (n, os.getcwd()))(n) for n in range(100))
    assert results == [(n, "/work") for n in range(100)]
    assert len(client.list(label=label)) in (1, 2)


def test_joblib_makes_one_array_of_calls_that_need_their_own_task(client, label):
    with joblib.parallel_config(backend="magpie", label=label, timeout="1h"):
        assert joblib.Parallel(-1)(joblib.delayed(abs)(-n) for n in range(10)) == list(range(10))
    assert [task.json["array"]["members"] for task in client.list(label=label)] == [10]


def test_an_exception_in_joblib_cancels_the_rest(client, label):
    with joblib.parallel_config(backend="magpie", label=label), pytest.raises(ValueError):
        joblib.Parallel(-1)(joblib.delayed(time.sleep)(n) for n in [-1, 600])
    assert all(task.ended for task in client.list(label=label))

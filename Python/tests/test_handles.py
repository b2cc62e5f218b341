"""What `put` promises, in counts of pickles, hashes and bytes."""

import copy
import functools
import gc
import glob
import os
import pickle
import subprocess
import sys
import threading
import time
from pathlib import Path

import joblib
import numpy
import pytest
from test_executor import received

import magpie
from magpie._worker.channel import Channel
from magpie._worker.sharing import SharedSnapshots


@pytest.fixture
def streamed(monkeypatch):
    """The sizes of the files that have gone over connections."""

    def count(channel, path, send_file=Channel.send_file):
        sizes.append(os.path.getsize(path))
        send_file(channel, path)

    sizes = []
    monkeypatch.setattr(Channel, "send_file", count)
    return sizes


@pytest.fixture
def no_collector():
    gc.disable()
    yield
    gc.enable()


def count_on_worker(executor):
    return len(executor.submit(glob.glob, "/work/.magpie-calls/snapshot-*").result())


@pytest.mark.parametrize("options", [{}, {"max_tasks_per_child": 1}])
def test_a_handle_arrives_as_the_value_that_was_put(project, options):
    def gather(bound, plain, nested, outer, *, named):
        found = [bound, plain, nested["a"][0], outer[0], named, handle]
        return plain, sys.first, len(set(map(id, found)))

    value = ["old"]
    handle = magpie.put(value)
    value[0] = "new"
    first = {"initializer": lambda x: setattr(sys, "first", x), "initargs": [magpie.put(7)]}
    with magpie.Executor(1, **first, **options) as cluster:
        arguments = handle, copy.deepcopy({"a": (handle,)}), magpie.put([handle])
        future = cluster.submit(functools.partial(gather, handle), *arguments, named=handle)
        assert future.result() == (["old"], 7, 1)
        assert list(cluster.map(magpie.put(len), [handle, magpie.put(magpie.put(""))])) == [1, 0]


def test_any_value_can_be_put_and_outlives_an_executor(single):
    grid, cycle = numpy.arange(60_000).reshape(200, 300), []
    cycle.append(cycle)
    values = [None, 0, b"", bytearray(3), "x" * 99_999, cycle, grid.T, grid[::2, ::3], grid[:0]]
    handles, texts = list(map(magpie.put, values)), list(map(repr, values))
    assert list(single.map(repr, handles)) == texts
    single.shutdown()
    with joblib.parallel_config(backend="magpie", initializer=int):
        assert joblib.Parallel(2)(map(joblib.delayed(repr), handles)) == texts


def test_a_value_is_pickled_and_sent_once_and_calls_cannot_change_it(single, streamed, monkeypatch):
    class Counted:
        def __reduce__(self):
            pickles.append(1)
            return dict, ({"data": data},)

    def spoil(value):
        before = int(value["data"].sum())
        value.pop("data")[:] = 0
        return before

    pickles, data = [], numpy.ones(1 << 20)
    # Any hash would raise, and any other large argument would be evicted.
    monkeypatch.setattr("magpie._storing.hashlib", None)
    monkeypatch.setattr("magpie._allocation._KEPT_BYTES_MAX", 0)
    single.submit(int).result()
    handle = magpie.put(Counted())
    assert list(single.map(spoil, [handle] * 10)) == [len(data)] * 10
    single.submit(abs, magpie.put(1)).result()
    assert [single.submit(spoil, handle).result() for _ in range(10)] == [len(data)] * 10
    assert len(pickles) == 1
    assert data.nbytes < sum(streamed) < data.nbytes + 1000


@pytest.mark.parametrize("is_project", [False, True])
def test_a_value_reaches_the_running_workers_of_a_node_once(
    client, node, streamed, until, lasting_workers, is_project
):
    def look(value):
        time.sleep(0.3)
        return os.environ["MAGPIE_TASK_ID"], len(value)

    def reaches_all(value, size):
        seen = set()
        until(lambda: seen.update(cluster.map(look, [value] * 16)) or len(seen) == 8)
        return {length for _, length in seen} == {size}

    def kept():
        return glob.glob(f"{node}/home-caches/*/files/magpie-snapshots/*/snapshot-*[0-9a-f]")

    if is_project:
        subprocess.run(client.command_line("init"), check=True)
    with magpie.Executor(8, cpus=0.25, grace=0) as cluster:
        assert reaches_all("", 0)
        handle = magpie.put(numpy.ones(1 << 20))
        assert reaches_all(handle, 1 << 20)
        assert len(streamed) == len(kept()) == 1
        del handle
        until(lambda: not kept())
        handle = magpie.put(numpy.ones(1 << 20))
        assert cluster.submit(len, handle).result() == 1 << 20 and kept()
    until(lambda: not kept())


def test_another_worker_asks_for_a_value_when_the_first_loses_its_caller(tmp_path, monkeypatch):
    monkeypatch.setattr("magpie._worker.sharing.CACHE", str(tmp_path))
    monkeypatch.setattr("os.path.ismount", lambda path: True)
    asked, workers = [], {}
    for name in "ab":
        (tmp_path / name).mkdir()
        workers[name] = SharedSnapshots(
            f"{tmp_path}/{name}", "id", lambda _, asker=name: asked.append(asker)
        )
        workers[name].expect("value")
        workers[name].advance(is_connected=True)
    assert asked == ["a"]
    workers["a"].release_all()
    workers["a"].advance(is_connected=False)
    workers["b"].advance(is_connected=True)
    assert asked == ["a", "b"]
    (tmp_path / "b/value").write_text("sent")
    for worker in workers.values():
        worker.advance(is_connected=True)
        assert not worker.is_waiting and (tmp_path / "a/value").read_text() == "sent"
        worker.leave()
    assert asked == ["a", "b"] and not os.listdir(tmp_path / "magpie-snapshots")


def test_calls_with_their_own_tasks_upload_a_value_once(project, node):
    size = 4 << 20
    handle = magpie.put(os.urandom(size))
    with magpie.Executor(max_tasks_per_child=1) as cluster:
        cluster.submit(int).result()
        before = received(node)
        assert [cluster.submit(len, handle).result() for _ in range(2)] == [size] * 2
    assert size <= received(node) - before < 1.5 * size


def test_a_new_worker_gets_a_value_again_but_a_new_connection_does_not(
    single, daemon, streamed, until
):
    handle = magpie.put("abc")
    futures = []
    for event in (int, Path("change").touch, lambda: (daemon.stop(), daemon.start())):
        event()
        futures.append(single.submit(len, handle))
        assert futures[-1].result() == 3
    assert len(streamed) == len({future.task_id for future in futures}) > 1
    del handle
    until(lambda: count_on_worker(single) == 0)


def test_a_value_is_freed_at_both_ends_after_its_last_call(single, until, no_collector):
    single.submit(int).result()
    kept, handle = magpie.put(1), magpie.put(numpy.ones(100_000))
    path = handle._stored.path
    futures = [single.submit(len, each) for each in ([kept], handle, magpie.put([handle]))]
    del handle
    assert [future.result() for future in futures] == [1, 100_000, 1]
    until(lambda: not path.parent.exists() and count_on_worker(single) == 1)


def test_the_exit_waits_for_calls_and_leaves_no_file(project, tmp_path):
    (folder := tmp_path / "temporary").mkdir()
    script = "import magpie; e = magpie.Executor(); h = magpie.put('hi'); e.submit(print, h)"
    variables = {**os.environ, "TMPDIR": str(folder)}
    assert subprocess.check_output([sys.executable, "-c", script], env=variables) == b"hi\n"
    assert not os.listdir(folder)


def test_misuse_is_explained(single, monkeypatch):
    handle = magpie.put([1])
    with pytest.raises(TypeError, match="cannot pickle"):
        magpie.put(threading.Lock())
    with pytest.raises(pickle.PicklingError, match=r"Handle of list.*use the value"):
        pickle.dumps(handle)
    with monkeypatch.context() as fork, pytest.raises(pickle.PicklingError, match="the process"):
        fork.setattr(handle._stored, "owner", 0)
        single.submit(len, handle)
    single.shutdown()
    with pytest.raises(RuntimeError, match="after shutdown"):
        single.submit(len, handle)

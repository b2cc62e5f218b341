"""What workers ask of nodes."""

import os

import joblib
import pytest

import magpie
from magpie import _demand
from magpie._options import flags


def node_view(gpus=0, **keys):
    resources = {"gpu": {"total": gpus, "memory": 80 << 30}} if gpus else {}
    return {"state": "alive", "eligible": True, "cpus": 4, "resources": resources, **keys}


@pytest.mark.parametrize(
    ("options", "cpus", "slots"),
    [
        ({}, 1, 4),
        ({"cpus": None}, None, 4),
        ({"cpus": "500m"}, "500m", 8),
        ({"gpus": "0"}, 1, 4),
        ({"gpus": 1}, None, 6),
        ({"gpus": 1, "cpus": 2}, 2, 2),
        ({"gpus": "a100:2"}, None, 3),
        ({"gpus": "a100"}, None, 6),
        ({"gpus": "count=3"}, None, 2),
        ({"resource": {"licence": 1, "gpu": 2}}, None, 3),
        ({"gpu_memory": "8G"}, None, 60),
        ({"gpu_memory": "22.5GiB"}, None, 18),
        ({"gpu_memory": 40 << 30, "cpus": "500m"}, "500m", 8),
        ({"gpu_memory": "100G"}, None, 0),
    ],
)
def test_workers_are_counted_by_their_gpus_or_else_by_cores(options, cpus, slots):
    complete = _demand.with_defaults(options)
    assert set(flags(options)) <= set(flags(complete))
    assert complete.get("cpus") == cpus
    assert _demand.slots(node_view(gpus=6), complete) == slots


def test_a_worker_with_a_gpu_has_no_cpu_limit(client):
    with magpie.Executor(gpus="gpu:1") as cluster:
        variables = cluster.submit(lambda: dict(os.environ)).result()
    spec = client.status(variables["MAGPIE_TASK_ID"]).json["spec"]
    assert spec["gpus"] == 1
    assert "cpus" in spec["unnamed_limits"]
    assert "OMP_NUM_THREADS" not in variables


@pytest.mark.parametrize(
    ("other", "options", "is_refused"),
    [
        (node_view(limits=False), {}, True),
        (node_view(limits=True), {}, False),
        (node_view(limits=True, state="dead", eligible=False), {}, False),
        (node_view(limits=True, state="left", eligible=False), {}, True),
        (node_view(limits=True), {"gpus": 1}, True),
        (node_view(limits=False), {"cpus": 64}, False),
        (node_view(eligible=False), {}, True),
        (node_view(), {}, False),
    ],
)
def test_limits_are_refused_only_if_waiting_cannot_help(other, options, is_refused):
    nodes = [node_view(gpus=1, limits=False), other]
    assert _demand.needs_best_effort(nodes, {"cpus": 2, **options}) == is_refused


def test_limits_that_no_node_enforces_are_refused_with_a_remedy_that_works(rootless, capsys):
    options = {"node": rootless, "cpus": 2, "memory": "1G"}
    message = "cpus=2, memory='1G'; pass best_effort=True"
    with pytest.raises(magpie.ClientError, match=message):
        magpie.Executor(**options)
    refusal = pytest.raises(magpie.ClientError, match=message)
    with refusal, joblib.parallel_config(backend="magpie", **options):
        joblib.Parallel()([joblib.delayed(abs)(-1)])
    magpie.Executor(node=rootless).shutdown()
    assert magpie.Client(rootless).list() == []
    with magpie.Executor(**options, best_effort=True) as cluster:
        assert cluster.submit(abs, -1).result() == 1
    assert capsys.readouterr().err.count("cannot enforce memory='1G'") == 1


def test_a_worker_that_waits_with_a_disk_limit_names_the_keyword(project, capsys, until):
    # The constraint keeps it waiting on a disk with quotas too.
    cluster = magpie.Executor(disk="1G", constraint="rack=none")
    try:
        cluster.submit(abs, -1)
        until(lambda: "best_effort=True" in capsys.readouterr().err)
    finally:
        cluster.shutdown(cancel_futures=True)

"""Computes on three workers that dask-jobqueue submits."""

import os

from dask.distributed import Client
from dask_jobqueue import SLURMCluster

cluster = SLURMCluster(
    cores=2, processes=1, memory="1GB", interface="lo", scheduler_options={"dashboard": False}
)
with cluster, Client(cluster) as client:
    cluster.scale(jobs=3)
    client.wait_for_workers(3, timeout=300)
    squares = client.map(lambda number: number * number, range(100))
    assert client.submit(sum, squares).result() == 328_350
    nodes = client.run(lambda: os.environ["SLURMD_NODENAME"])
    assert len(set(nodes.values())) == 3, nodes

"""Two dependent operations on three state points; one fails until there is a file `mended`."""

from pathlib import Path

import signac
from flow import FlowProject


class Project(FlowProject):
    pass


@Project.post.isfile("square.txt")
@Project.operation
def square(job):
    assert job.sp.side != 2 or Path("mended").exists(), "side 2 is not mended"
    job.doc.square = job.sp.side**2
    Path(job.fn("square.txt")).write_text(str(job.doc.square))


@Project.pre.after(square)
@Project.post.true("cube")
@Project.operation
def cube(job):
    job.doc.cube = int(Path(job.fn("square.txt")).read_text()) * job.sp.side


if __name__ == "__main__":
    for side in (1, 2, 3):
        signac.init_project().open_job({"side": side}).init()
    Project().main()

"""Runs an array through submitit, and prints the results and the nodes."""

import os
import time

import submitit


def square(number: int) -> tuple[int, str]:
    time.sleep(3)
    if number == 5:
        raise ValueError("five")
    return number * number, os.environ["SLURMD_NODENAME"]


class Resumable:
    """Outlasts its time limit once, so that submitit saves it and requeues its job."""

    has_run = False

    def __call__(self) -> str:
        if not self.has_run:
            self.has_run = True
            time.sleep(600)
        return os.environ["SLURM_RESTART_COUNT"]

    def checkpoint(self) -> submitit.helpers.DelayedSubmission:
        return submitit.helpers.DelayedSubmission(self)


executor = submitit.AutoExecutor(folder="submitit-logs")
executor.update_parameters(timeout_min=10, mem_gb=1, cpus_per_task=1, slurm_array_parallelism=6)
jobs = executor.map_array(square, range(6))
results = [job.result() for job in jobs[:5]]
assert [value for value, _ in results] == [0, 1, 4, 9, 16], results
assert "five" in str(jobs[5].exception())
while states := {job.get_info(mode="force")["State"] for job in jobs} - {"COMPLETED", "FAILED"}:
    assert states == {"RUNNING"}, states
    time.sleep(1)
assert [job.state for job in jobs] == ["COMPLETED"] * 5 + ["FAILED"]
executor.update_parameters(timeout_min=2)
assert executor.submit(Resumable()).result() == "1"
print("ran on", *sorted({node for _, node in results}))

"""What the kernel knows of this process's threads, including those that Python has not started."""

import contextlib
import os
import time
from typing import NamedTuple

# PF_EXITING. A thread that has been joined can stay listed for a moment.
_EXITING = 0x4
# A thread that only wakes to look at a flag uses less of a core than this.
_WORKING_SHARE_MIN = 0.02


class Thread(NamedTuple):
    name: str
    waits_for_disk: bool
    cpu_seconds: float
    children: list[int]


def threads_of(pid: int) -> list[Thread]:
    """The live threads of a process."""
    threads = []
    with contextlib.suppress(OSError):
        for number in os.listdir(folder := f"/proc/{pid}/task"):
            # See proc_pid_stat(5).
            name, _, rest = _text(f"{folder}/{number}/stat").partition("(")[2].rpartition(")")
            if (fields := rest.split()) and not int(fields[6]) & _EXITING:
                seconds = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
                children = list(map(int, _text(f"{folder}/{number}/children").split()))
                threads.append(Thread(name, fields[0] == "D", seconds, children))
    return threads


def has_had_threads() -> bool:
    """Whether this process has started a thread since its fork."""
    # The process's clock also counts threads that have ended.
    return len(threads_of(os.getpid())) > 1 or time.process_time_ns() > time.thread_time_ns()


class Activity:
    """What this process and its descendants have done so far."""

    def __init__(self) -> None:
        self._at = time.monotonic()
        self._cpu_seconds = 0.0
        self._waits_for_disk = False
        self._written: list[str] = []
        pids = [os.getpid()]
        while pids:
            pid = pids.pop()
            counters = _text(f"/proc/{pid}/io").splitlines()
            self._written += [line for line in counters if line.startswith("wchar")]
            for thread in threads_of(pid):
                self._cpu_seconds += thread.cpu_seconds
                self._waits_for_disk |= thread.waits_for_disk
                pids += thread.children

    def shows_work_since(self, earlier: "Activity") -> bool:
        # The sum falls when a thread that has worked ends.
        share = abs(self._cpu_seconds - earlier._cpu_seconds) / (self._at - earlier._at)
        has_written = self._written != earlier._written
        return has_written or self._waits_for_disk or share >= _WORKING_SHARE_MIN


def _text(path: str) -> str:
    with contextlib.suppress(OSError), open(path, "rb", buffering=0) as file:
        return os.fsdecode(file.read())
    return ""

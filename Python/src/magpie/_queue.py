"""Runs jobs on threads, a bounded number at a time."""

import atexit
import sys
import threading
from collections import deque
from collections.abc import Callable

from ._job import Job


class JobQueue:
    """When Python exits, it waits for its jobs. After Ctrl-C it cancels them."""

    def __init__(self, after_job: Callable[[], None], after_all: Callable[[], None]) -> None:
        self._after_job = after_job
        self._after_all = after_all
        self._changed = threading.Condition()
        # One upload at a time, so that the next finds the environment and the data on the node.
        self._upload = threading.Lock()
        self._waiting: deque[Job] = deque()
        self._running: set[Job] = set()
        self._is_closed = False
        atexit.register(self._at_exit)

    def refuse_if_closed(self) -> None:
        if self._is_closed:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def add(self, job: Job, running_max: int) -> None:
        with self._changed:
            self.refuse_if_closed()
            if len(self._running) < running_max:
                self._running.add(job)
                threading.Thread(target=self._work, args=[job], name="magpie", daemon=True).start()
            else:
                self._waiting.append(job)

    def close(self, wait: bool, cancel: bool) -> None:
        with self._changed:
            self._is_closed = True
            self._finish_if_idle()
        if cancel:
            self._cancel()
        try:
            if wait:
                self._wait()
        except KeyboardInterrupt:
            self._cancel()
            self._wait()
            raise

    def _work(self, job: Job) -> None:
        while True:
            job.run(self._upload)
            with self._changed:
                self._after_job()
                self._running.remove(job)
                if not self._waiting:
                    return self._finish_if_idle()
                job = self._waiting.popleft()
                self._running.add(job)

    def _finish_if_idle(self) -> None:
        if self._is_closed and not self._running:
            self._after_all()
            atexit.unregister(self._at_exit)
            self._changed.notify_all()

    def _cancel(self) -> None:
        with self._changed:
            jobs = [*self._waiting, *self._running]
        for job in jobs:
            job.cancel()

    def _wait(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: not self._running)

    def _at_exit(self) -> None:
        was_interrupted = isinstance(getattr(sys, "last_value", None), KeyboardInterrupt)
        self.close(wait=True, cancel=was_interrupted)

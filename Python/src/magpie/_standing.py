"""The caller's side of one standing worker, from its submission to its end."""

from __future__ import annotations

import contextlib
import os
import select
import time
from collections.abc import Callable
from typing import Any

from ._cluster import Abandoned, Cluster
from ._dispatcher import IDLE_SECONDS, Dispatcher
from ._outcomes import fail, task_error
from ._processes import show
from ._session import Session
from ._task import WorkerTask
from ._wakeup import Wakeup
from ._worker.channel import Channel
from ._worker.protocol import EXIT_SECONDS_MAX, HEARTBEAT_SECONDS, PORT_TAKEN, TOKEN_BYTES, Order
from ._workspace import Workspace
from .client import Task
from .errors import ClientError
from .future import Future

# From this age on, a worker yields to waiting tasks. Noticing them brings the total to a minute.
TIME_SLICE_SECONDS = 50.0
# The time between two status requests to the cluster.
_CHECK_SECONDS = 1.0
_SILENCE_SECONDS_MAX = 3 * HEARTBEAT_SECONDS
# The first backoff before a retry. Later ones grow up to `_CHECK_SECONDS`.
_PAUSE_SECONDS = 0.02
# How long the end of a task is awaited when no call depends on it.
_END_SECONDS_MAX = 30.0
# When a worker is first asked what it has looked for in its home. The time then doubles.
_LOOKUP_SECONDS = 2.0
# The kinds of wait that end quickly by themselves, and are not reported.
_SHORT_WAITS = ("turn", "fetch")


class _Lost(Exception):
    """The attempt that had the calls is gone, and the calls did not cause that."""


class _Ended(Exception):
    """The task has ended."""


class StandingWorker:
    """Submits a task, connects and reconnects to it, feeds it calls, and ends it."""

    def __init__(
        self, dispatcher: Dispatcher, cluster: Cluster, workspace: Workspace, name: str
    ) -> None:
        self.task_id: str | None = None
        self._dispatcher = dispatcher
        self._cluster = cluster
        self._workspace = workspace
        self._name = name
        self._task = WorkerTask(cluster, workspace)
        self._session = Session(dispatcher, self._task, workspace)
        self._allocation = self._session.allocation
        self._wakeup = Wakeup()
        self._is_retired = False
        # Why the worker left calls without a result, for the notice that they run again.
        self._loss_cause = "was preempted, or its node was drained or lost"
        # Identifies the worker's process, once that has answered.
        self._instance: bytes | None = None
        self._begun_at = self._check_at = 0.0
        self._lookup_age = _LOOKUP_SECONDS

    # For any thread

    def wake(self) -> None:
        self._wakeup.set()

    def retire(self) -> None:
        """Lets the worker finish its calls, and gives it no new ones."""
        self._is_retired = True
        self.wake()

    def cancel(self, number: int) -> None:
        self._session.order(Order.CANCEL, number)
        self.wake()

    def is_running(self, number: int) -> bool:
        return number not in list(self._allocation.sent)[1:]

    def futures(self) -> list[Future[Any]]:
        return [call.future for call in self._allocation.calls()]

    # For the worker's own thread

    def run(self) -> None:
        try:
            self._submit()
            try:
                self._supervise()
            except _Ended:
                self._conclude(self._task.status(self._is_wanted))
        except (Abandoned, _Lost):
            self._give_up()
        except Exception as error:
            self.fail(error)
            self._give_up()
        finally:
            self._release()
            self._task.close()

    def fail(self, error: Exception) -> None:
        if not self._instance:
            self._dispatcher.note_failed_start(error, is_final=True)
        elif not self._is_wanted():
            self._cluster.say_once(f"magpie: worker {self.task_id} failed: {error!r}")
        for future in self.futures():
            fail(future, error)

    def _is_wanted(self) -> bool:
        if self._instance:
            return not all(future.done() for future in self.futures())
        return not self._is_retired and self._dispatcher.wants_workers()

    def _submit(self) -> None:
        with self._workspace.uploading:
            if not self._is_wanted() or not self._dispatcher.has_calls():
                raise Abandoned
            self._session.version = self._workspace.local_files.now().version
            objects = self._dispatcher.shared_objects()
            self._allocation.inputs = {stored.name for stored in objects | self._workspace.objects}
            others = self._dispatcher.tasks()
            try:
                self._task.submit(self._name, objects, self._is_wanted)
            except ClientError as error:
                if not others:
                    raise
                self._dispatcher.note_refused(error, others)
                raise Abandoned from error
            self.task_id = self._task.id
        self._check_at = time.monotonic() + _CHECK_SECONDS

    def _supervise(self) -> None:
        pause = _PAUSE_SECONDS
        while True:
            with contextlib.suppress(ConnectionError):
                nonce = os.urandom(TOKEN_BYTES)
                connection, instance = self._task.connect(nonce, self._watch)
                with connection:
                    if self._instance not in (None, instance):
                        raise _Lost
                    self._instance, pause = instance, _PAUSE_SECONDS
                    self._begun_at = self._begun_at or time.monotonic()
                    self._workspace.note_start()
                    self._session.begin(nonce)
                    self._serve(Channel(connection, str(self._task.folder)))
                    return self._await_end()
            self._dispatcher.note_unavailable(self)
            self._watch()
            time.sleep(pause)
            pause = min(1.5 * pause, _CHECK_SECONDS)

    def _serve(self, channel: Channel) -> None:
        poll = select.poll()
        poll.register(self._wakeup.descriptor, select.POLLIN)
        heard_at = busy_at = time.monotonic()
        while True:
            if self._is_retired or self._session.is_stuck:
                self._dispatcher.note_unavailable(self)
            elif self._session.is_ready:
                self._session.send_orders(channel)
                self._dispatcher.take(self, self._session.version, self._allocation, channel)
            self._session.flush(channel)
            if self._allocation.ended:
                self._deliver(self._is_wanted)
                self._session.flush(channel)
                busy_at = time.monotonic()
            # Download the files of ended calls first, or those calls would have to run again.
            if self._session.is_stuck and not self._allocation.ended:
                break
            if self._is_retired and self._session.is_ready and not self._allocation:
                self._session.order(Order.END)
                return self._session.flush(channel)
            poll.register(channel.socket, channel.events)
            for descriptor, events in poll.poll(_CHECK_SECONDS * 1000):
                if descriptor == self._wakeup.descriptor:
                    self._wakeup.clear()
                elif events != select.POLLOUT:
                    self._session.read(channel.receive())
                    heard_at = time.monotonic()
            if (now := time.monotonic()) - heard_at > _SILENCE_SECONDS_MAX:
                self._watch()
            elif now >= self._check_at:
                if self._session.is_ready:
                    self._allocation.forget_snapshots(channel)
                self._review(is_idle=not self._allocation and now - busy_at > IDLE_SECONDS)
        self._task.cancel()

    def _review(self, is_idle: bool) -> None:
        self._check_at = time.monotonic() + _CHECK_SECONDS
        if (age := time.monotonic() - self._begun_at) > self._lookup_age:
            self._lookup_age = 2 * age
            self._task.tell_lookups()
        # A worker that backs off keeps its GPU, which the next one would otherwise get.
        if is_idle and not (self._allocation.backoff.is_due() and self._dispatcher.has_calls()):
            self.retire()
        elif not self._is_retired and time.monotonic() - self._begun_at > TIME_SLICE_SECONDS:
            if self._cluster.should_free_capacity(self._session.node):
                self.retire()
            self._dispatcher.measure()

    def _watch(self) -> None:
        """Checks on a silent worker. Raises if it will never answer, or is no longer needed."""
        if not self._is_wanted():
            raise Abandoned
        if time.monotonic() < self._check_at:
            return
        task = self._task.status(self._is_wanted)
        self._check_at = time.monotonic() + _CHECK_SECONDS
        if self._is_lost(task):
            raise _Lost
        if task.ended:
            raise _Ended
        wait = task.json.get("waiting")
        if not self._instance and wait and wait["kind"] not in _SHORT_WAITS:
            cause = self._cluster.explain(wait)
            self._dispatcher.note_queued(
                self, f"magpie: no worker can start yet: {cause}", wait["kind"]
            )

    def _is_lost(self, task: Task) -> bool:
        if not self._session.token or task.state == "canceled":
            return False
        return task.state in ("queued", "lost") or task.json["token"] != self._session.token

    def _deliver(self, wanted: Callable[[], bool]) -> None:
        while True:
            try:
                return self._session.deliver(wanted)
            except ClientError as error:
                task = self._task.status(wanted)
                if self._is_lost(task) or task.json.get("outputs", {}).get("lost"):
                    raise _Lost from error
                if task.ended or not task.json.get("waiting"):
                    raise ClientError(f"a call's files did not come back: {error}") from None
            # The worker's node is unreachable, and will return or lose the task.
            time.sleep(_CHECK_SECONDS)

    def _conclude(self, task: Task) -> None:
        """Handles a task that ended without being asked to by this executor."""
        if not self._instance:
            is_transient = task.state != "canceled" and task.exit_code in (0, PORT_TAKEN)
            error = task_error(task, self._task.errors(was_unreached=task.exit_code == 0))
            return self._dispatcher.note_failed_start(error, is_final=not is_transient)
        self._loss_cause = f"has ended ({task.reason or task.state})"
        self._collect(task, self._is_wanted)
        calls = self._allocation.calls()
        if task.state == "complete" or not calls:
            return
        if task.state == "canceled":
            calls = [call for call in calls if call.is_id_known] or calls[:1]
        for call in calls:
            call.is_suspect = True
            if task.state == "canceled" or len(calls) == 1:
                fail(call.future, task_error(task, self._task.errors()))

    def _collect(self, task: Task, wanted: Callable[[], bool]) -> None:
        outputs = task.json.get("outputs", {})
        if outputs.get("files"):
            # The worker may have left no reports. Calls whose results are missing run again.
            with contextlib.suppress(ClientError):
                self._session.read_unsent(wanted)
        self._deliver(wanted)
        if outputs.get("files"):
            self._task.copy_home()
        if outputs.get("marks"):
            self._task.tell_lookups()
        for remark in outputs.get("remarks", ()):
            # The worker has named what its calls removed.
            if remark["cause"] not in ("no_result", "deleted_inputs", "unobserved"):
                self._cluster.say_once(f"magpie: {remark['message']}", remark["cause"])

    def _await_end(self) -> None:
        """Waits for the task to end, and collects the files that its processes write at exit."""
        deadline, pause = time.monotonic() + _END_SECONDS_MAX, _PAUSE_SECONDS
        if self._instance:
            deadline += EXIT_SECONDS_MAX
        with contextlib.suppress(ClientError):
            while time.monotonic() < deadline:
                if (task := self._task.peek()).ended:
                    return self._collect(task, lambda: True) if self._instance else None
                if task.json.get("waiting") and task.state == "running":
                    return
                # A task that is just starting can miss its stop signal, and has nothing to save.
                if task.state == "running" and not self._begun_at:
                    self._task.kill()
                time.sleep(pause := min(1.5 * pause, _CHECK_SECONDS))
            if self._instance:
                show(f"magpie: worker {self.task_id} is slow to end; its last files stay there\n")

    def _give_up(self) -> None:
        self._release()
        self._instance = None
        if self.task_id and self._task.cancel():
            self._await_end()

    def _release(self) -> None:
        """Requeues the calls that have no result."""
        self._dispatcher.note_unavailable(self)
        # A worker begins nothing after a canceled call.
        may_have_begun = self._allocation.ended or not self._session.is_stuck
        calls = [call for call in self._allocation.clear() if not call.future.done()]
        if calls and may_have_begun:
            more = f" and {len(calls) - 1} more" if calls[1:] else ""
            show(
                f"magpie: worker {self.task_id} {self._loss_cause}; "
                f"what it may have begun runs again: {calls[0].packed.name}{more}\n"
            )
        self._dispatcher.requeue(calls)

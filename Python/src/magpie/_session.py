"""The caller's side of the protocol with one worker, across any number of connections."""

from __future__ import annotations

import codecs
import functools
import pickle
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from ._allocation import Allocation
from ._dispatcher import Dispatcher
from ._outcomes import error_of, fail, settle
from ._processes import show
from ._task import WorkerTask
from ._worker.channel import Channel, Message
from ._worker.protocol import BATCHES, RESULTS, UNSENT, Content, Ending, Order, Report
from ._workspace import Workspace

# Results up to this size are confirmed with the next call or heartbeat.
_SMALL_BYTES = 1024


class Session:
    """Handles each report once, fetches files, and settles futures."""

    def __init__(self, dispatcher: Dispatcher, task: WorkerTask, workspace: Workspace) -> None:
        self.allocation = Allocation()
        #: The version of the caller's files that the worker has.
        self.version = 0
        #: Whether the worker has repeated all that the last connection lost.
        self.is_ready = False
        #: Whether the worker runs a canceled call, which only the task's end stops.
        self.is_stuck = False
        #: The name of the worker's node, and the fencing token of its attempt.
        self.node = self.token = ""
        self._dispatcher = dispatcher
        self._task = task
        self._workspace = workspace
        self._nonce = b""
        self._serial = 0
        self._is_confirmation_due = False
        self._orders: deque[Message] = deque()
        self._offers: deque[tuple[int, dict[str, Content | None]]] = deque()
        self._fetched = (Order.FETCHED, 0, 0)
        decoder = codecs.getincrementaldecoder("utf-8")
        self._decoders = {"stdout": decoder("replace"), "stderr": decoder("replace")}

    def begin(self, nonce: bytes) -> None:
        self._nonce, self.is_ready = nonce, False

    def order(self, *fields: int) -> None:
        """Queues an order for the worker. Any thread may call this."""
        self._orders.append(fields)

    def send_orders(self, channel: Channel) -> None:
        while self._orders:
            channel.send(self._orders.popleft())

    def flush(self, channel: Channel) -> None:
        # An earlier confirmation would delete results that the worker is about to repeat.
        if self.is_ready:
            self.allocation.send_missing(channel)
            if self._is_confirmation_due or self._orders or channel.has_queued:
                self._is_confirmation_due = False
                channel.send((Order.CONFIRM, self._serial))
            self.send_orders(channel)
            channel.flush()

    def read(self, messages: Iterable[Message]) -> None:
        for serial, *fields in messages:
            if serial > self._serial:
                self._serial = serial
                self._take(*fields)

    def read_unsent(self, wanted: Callable[[], bool]) -> None:
        """Handles the reports that the task has left among its outputs."""
        folder = self._task.folder / RESULTS
        folder.mkdir()
        self._task.copy(RESULTS, folder, wanted)
        for path in folder.iterdir():
            path.replace(self._task.folder / path.name)
        self._nonce = b""
        if (self._task.folder / UNSENT).exists():
            self.read(pickle.loads((self._task.folder / UNSENT).read_bytes()))

    def deliver(self, wanted: Callable[[], bool]) -> None:
        """Settles the calls that have ended, each after its files."""
        self._settle(0)
        while self._offers:
            batch, paths = self._offers[0]
            copy = functools.partial(
                self._task.copy, f"{BATCHES}/{batch}", self._workspace.folder, wanted
            )
            version, self.version = self._workspace.local_files.receive(paths, copy, self.version)
            self._offers.popleft()
            self._fetched = (Order.FETCHED, batch, version)
            self._orders.append(self._fetched)
            self._settle(batch)

    def _take(self, report: int, *fields: Any) -> None:
        if report == Report.RESULT:
            number, seconds, batch, outcome = fields
            call = self.allocation.end(number, batch, outcome)
            if not call.future.cancelled():
                self.allocation.backoff.note(outcome[0] != Ending.RETURNED, seconds)
            # Quick failures would make the calls seem short, and so bring this worker many at once.
            if not self.allocation.backoff.is_suspect():
                self._dispatcher.note_duration(call, seconds)
            self._is_confirmation_due |= len(outcome[1]) > _SMALL_BYTES or isinstance(
                outcome[1], str
            )
            return
        self._is_confirmation_due = True
        if report == Report.OUTPUT:
            show(self._decoders[fields[0]].decode(fields[1]), fields[0])
        elif report == Report.FILES:
            self._offers.append((fields[0], fields[1]))
        elif report == Report.RETURNED:
            returned = self.allocation.remove(fields[0])
            self.allocation.note_slow()
            self._dispatcher.requeue(returned)
        elif report == Report.MISSING:
            self.allocation.note_missing(fields[0])
        elif report == Report.STUCK:
            self.is_stuck = True
        elif report == Report.READY and fields[0] == self._nonce:
            self.is_ready, self.node, self.token = True, fields[2], fields[3]
            self._dispatcher.requeue(self.allocation.note_new_connection(fields[1], fields[4]))
            self._orders.append(self._fetched)
            self._orders.append((Order.WRITTEN, self._workspace.local_files.written()))
            for call in self.allocation.sent.values():
                if call.future.cancelled():
                    self.order(Order.CANCEL, call.number)

    def _settle(self, batch: int) -> None:
        for call, outcome in self.allocation.ended.pop(batch, ()):
            if outcome[0] == Ending.INITIALIZER_RAISED:
                error = error_of(outcome, self._task.folder, self._task.id)
                self._dispatcher.note_broken(error)
                fail(call.future, error)
            else:
                settle(call.future, outcome, self._task.folder, self._task.id)

"""The calls and large arguments that one worker holds."""

import marshal
from collections.abc import Iterable

from ._backoff import Backoff
from ._calls import LOAD_MAX, Pending
from ._storing import StoredObject, snapshots
from ._worker.channel import Channel
from ._worker.protocol import Order, Outcome

# How much a worker keeps of the large arguments of earlier calls.
_KEPT_BYTES_MAX = 256 << 20
# From this size on, the workers of a node share a snapshot, which costs a round trip.
_SHARED_BYTES_MIN = 1 << 20


class Allocation:
    """A call is in `sent` until its outcome arrives, then in `ended` until its files do."""

    def __init__(self) -> None:
        self.sent: dict[int, Pending] = {}
        #: Ended calls, by the batch that has their files, or 0 if they wrote none.
        self.ended: dict[int, list[tuple[Pending, Outcome]]] = {}
        self.load = 0
        self.backoff = Backoff()
        #: The names of the large arguments among the task's inputs.
        self.inputs: set[str] = set()
        # The large arguments sent on this connection, least recently used first.
        self._objects: dict[str, StoredObject] = {}
        # The snapshots that were sent, by name only, so that their handles decide their lifetime.
        self._snapshots: set[str] = set()
        # The snapshots that the worker has asked for, kept until the channel has read them.
        self._missing: list[StoredObject] = []
        self._sending: list[StoredObject] = []

    def __bool__(self) -> bool:
        return bool(self.sent or self.ended)

    def calls(self) -> list[Pending]:
        """All calls that the worker holds. Any thread may call this."""
        sent = list(self.sent.values())
        return [call for calls in list(self.ended.values()) for call, _ in calls] + sent

    def send(self, call: Pending, channel: Channel) -> None:
        self.sent[call.number] = call
        self.load += call.cost
        for stored in call.packed.objects:
            if stored.name not in self.inputs:
                self._send_object(stored, channel)
        data = marshal.dumps((call.packed.call, call.index))
        channel.send((Order.CALL, call.number, call.is_fresh, call.file_state.version, data))

    def remove(self, numbers: Iterable[int]) -> list[Pending]:
        calls = [self.sent.pop(number) for number in numbers]
        self.load -= sum(call.cost for call in calls)
        return calls

    def end(self, number: int, batch: int, outcome: Outcome) -> Pending:
        call = self.sent.pop(number)
        self.load -= call.cost
        self.ended.setdefault(batch, []).append((call, outcome))
        return call

    def clear(self) -> list[Pending]:
        calls, self.sent, self.ended, self.load = self.calls(), {}, {}, 0
        return calls

    def note_slow(self) -> None:
        """Gives the running call the full cost, so that no call waits behind a slow one."""
        if running := next(iter(self.sent.values()), None):
            self.load += LOAD_MAX - running.cost
            running.cost = LOAD_MAX

    def note_new_connection(self, held: Iterable[int], names: Iterable[str]) -> list[Pending]:
        """Returns the calls that were lost in transit. `names` are the worker's snapshots."""
        self._objects.clear()
        # The worker asks again on each connection.
        self._missing.clear()
        self._snapshots = set(names) - self.inputs
        return self.remove(self.sent.keys() - held)

    def note_missing(self, name: str) -> None:
        if stored := snapshots.get(name):
            self._missing.append(stored)

    def send_missing(self, channel: Channel) -> None:
        if not channel.has_queued:
            self._sending.clear()
        while self._missing:
            self._sending.append(stored := self._missing.pop())
            channel.send_file(str(stored.path))

    def forget_snapshots(self, channel: Channel) -> None:
        """Tells the worker to delete the snapshots whose handles and calls are gone."""
        for name in [name for name in self._snapshots if name not in snapshots]:
            self._snapshots.remove(name)
            channel.send((Order.FORGET, name))

    def _send_object(self, stored: StoredObject, channel: Channel) -> None:
        if stored.name not in snapshots:
            if not self._objects.pop(stored.name, None):
                self._trim(channel)
                channel.send_file(str(stored.path))
            self._objects[stored.name] = stored
        elif stored.name not in self._snapshots:
            self._snapshots.add(stored.name)
            if stored.size < _SHARED_BYTES_MIN:
                channel.send_file(str(stored.path))
            else:
                channel.send((Order.EXPECT, stored.name))

    def _trim(self, channel: Channel) -> None:
        used = {stored for call in self.sent.values() for stored in call.packed.objects}
        size = 0
        for stored in reversed(list(self._objects.values())):
            if stored not in used and (size := size + stored.size) > _KEPT_BYTES_MAX:
                del self._objects[stored.name]
                channel.send((Order.FORGET, stored.name))

"""The calls that have no result yet."""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from ._local_files import FileState
from ._packing import Packed
from ._storing import StoredObject
from ._worker.protocol import ADVANCE_SECONDS
from .future import Future

# The most that the costs of one worker's calls may add up to. Each call costs at least 1.
LOAD_MAX = 1000


class Worker(Protocol):
    """A worker, as its calls and the dispatcher see it. Any thread may call these methods."""

    task_id: str | None

    def wake(self) -> None: ...
    def retire(self) -> None: ...
    def cancel(self, number: int) -> None: ...
    def is_running(self, number: int) -> bool: ...


@dataclass(eq=False)
class Pending:
    """A call, from its submission to its result."""

    number: int
    future: Future[Any]
    packed: Packed
    file_state: FileState
    is_fresh: bool
    #: The call's value of `MAGPIE_ARRAY_INDEX`.
    index: int | None
    isolate: Callable[[Pending], None]
    withdraw: Callable[[Pending], None]
    worker: Worker | None = None
    cost: int = LOAD_MAX
    #: Whether its task died with several calls. Each then runs alone, to find the cause.
    is_suspect: bool = False
    #: Whether the user has asked for the ID of the call's task.
    is_id_known: bool = False

    def task_id(self, isolates: bool) -> str | None:
        if isolates:
            self.is_id_known = True
            self.isolate(self)
        return worker.task_id if (worker := self.worker) else None

    def is_running(self) -> bool:
        return (worker := self.worker) is not None and worker.is_running(self.number)

    def cancel(self) -> None:
        self.withdraw(self)


class CallQueue:
    """The calls that no worker has, oldest first, and how long such calls take."""

    def __init__(self) -> None:
        self._calls: dict[int, Pending] = {}
        self._order: list[int] = []
        self._seconds: dict[str, float] = {}

    def __len__(self) -> int:
        return len(self._calls)

    def add(self, call: Pending) -> None:
        call.worker = None
        if not call.future.done():
            self._calls[call.number] = call
            heapq.heappush(self._order, call.number)

    def remove(self, call: Pending) -> bool:
        return self._calls.pop(call.number, None) is not None

    def remove_all(self) -> list[Pending]:
        calls, self._calls, self._order = list(self._calls.values()), {}, []
        return calls

    def first(self) -> Pending | None:
        while self._order and self._order[0] not in self._calls:
            heapq.heappop(self._order)
        return self._calls.get(self._order[0]) if self._order else None

    def shared_objects(self) -> set[StoredObject]:
        """The large arguments that the first call and the last both have."""
        if len(self) < 2 or not (first := self.first()):
            return set()
        return set(first.packed.objects) & set(next(reversed(self._calls.values())).packed.objects)

    def take(self, worker: Worker, version: int, load: int, count_max: int) -> list[Pending]:
        taken: list[Pending] = []
        while (
            len(taken) < count_max and (call := self.first()) and call.file_state.needed <= version
        ):
            share = self._seconds.get(call.packed.name, math.inf) / ADVANCE_SECONDS
            call.cost = LOAD_MAX if call.is_suspect or share >= 1 else int(share * LOAD_MAX) + 1
            if (load := load + call.cost) > LOAD_MAX:
                break
            self.remove(call)
            call.worker = worker
            taken.append(call)
        return taken

    def note_duration(self, call: Pending, seconds: float) -> None:
        """Updates the moving average of durations for the function's name. Needs no lock."""
        name, seconds = call.packed.name, min(seconds, 4 * ADVANCE_SECONDS)
        self._seconds[name] = (3 * self._seconds.get(name, seconds) + seconds) / 4

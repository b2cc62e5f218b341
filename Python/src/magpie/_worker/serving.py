"""A standing worker: takes calls from its caller, and has forks of itself make them."""

from __future__ import annotations

import gc
import os
import pickle
import select
import signal
import socket
import sys
import time
from collections import deque
from dataclasses import dataclass
from typing import Any, NamedTuple

from .caller import Caller
from .forks import Forks
from .outputs import Batches, WrittenFiles
from .printing import Stream
from .process import Process
from .protocol import (
    ADVANCE_SECONDS,
    BATCHES,
    EXIT_SECONDS_MAX,
    HEARTBEAT_SECONDS,
    Ending,
    Order,
    Report,
    Settings,
)
from .sharing import SharedSnapshots

# A worker with nothing to do ends when its caller has been silent for this long.
_ALONE_SECONDS_MAX = 15.0
# A call that has waited this long is returned to the caller, since another worker may be free.
_HELD_SECONDS_MAX = 3 * ADVANCE_SECONDS
# While more calls wait, results are collected for this long and sent in one packet.
_GATHER_SECONDS = 0.005
_TICK_SECONDS = 0.05
# Signals from `client kill` are meant for the running call, and are forwarded to it.
_PASSED_SIGNALS = {signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2}
# The raw `pthread_sigmask`: its wrapper builds enums, which makes a fork copy many pages.
_set_mask = sys.modules["_signal"].pthread_sigmask


class _Call(NamedTuple):
    number: int
    is_fresh: bool
    version: int
    data: bytes
    arrived_at: float


@dataclass
class _Running:
    call: _Call
    process: Process
    begun_at: float
    is_canceled: bool = False


class Server:
    """The worker's event loop. It has only one thread, so that it can fork."""

    def __init__(
        self, folder: str, settings: Settings, listener: socket.socket, secret: bytes, executor: str
    ):
        self._snapshots = SharedSnapshots(folder, executor, self._ask_for)
        self._caller = Caller(listener, secret, folder, self._held, self._snapshots.release_all)
        self._written = WrittenFiles(settings["downloads"])
        self._batches = Batches(f"{folder}/{BATCHES}", self._say)
        self._streams = {s.reader: s for s in (Stream(1, self._print), Stream(2, self._print))}
        self._printed = select.poll()
        for reader in self._streams:
            self._printed.register(reader, select.POLLIN)
            self._caller.poll.register(reader, select.POLLIN)
        self._is_dropping_output = False
        self._has_mentioned_threads = False
        self._forks = Forks(folder, settings, self._prepare_fork)
        self._waiting: deque[_Call] = deque()
        self._running: _Running | None = None
        self._is_stuck = False
        self._exit_code: int | None = None

    def run(self) -> int:
        # Blocked signals are collected at each tick.
        signal.pthread_sigmask(signal.SIG_BLOCK, _PASSED_SIGNALS)
        gc.freeze()
        flush_at = tick_at = beat_at = 0.0
        while self._exit_code is None or self._running:
            self._snapshots.advance(is_connected=bool(self._caller.channel))
            self._begin_call()
            now, channel = time.monotonic(), self._caller.channel
            if channel and now >= beat_at:
                beat_at = now + HEARTBEAT_SECONDS
                self._caller.report(Report.ALIVE)
            if channel and channel.has_queued and (now >= flush_at or not self._waiting):
                flush_at = now + _GATHER_SECONDS
                self._caller.flush()
            is_due_soon = now < flush_at or self._snapshots.is_waiting
            self._wait(_GATHER_SECONDS if is_due_soon else _TICK_SECONDS)
            if now >= tick_at:
                tick_at = now + _TICK_SECONDS
                self._tick(now)
        self._end()
        return self._exit_code

    def _wait(self, seconds: float) -> None:
        has_ended = False
        for descriptor, events in self._caller.poll.poll(seconds * 1000):
            if self._running and descriptor == self._running.process.outcomes:
                has_ended = True
            elif descriptor not in self._streams:
                for order in self._caller.handle(descriptor, events):
                    self._handle_order(*order)
            elif self._caller.channel and self._caller.is_behind:
                time.sleep(_GATHER_SECONDS)
            else:
                self._streams[descriptor].read()
        if has_ended and self._running:
            self._end_call(self._running)

    def _handle_order(self, order: int, *fields: Any) -> None:
        if order == Order.CALL:
            self._waiting.append(_Call._make((*fields, time.monotonic())))
        elif order == Order.CANCEL and self._running and self._running.call.number == fields[0]:
            self._running.is_canceled = True
        elif order == Order.CANCEL:
            # Cancels come in bursts, so return all waiting calls, and let the caller filter them.
            self._return_waiting()
        elif order == Order.FETCHED:
            self._batches.note_fetched(*fields)
            self._offer_files()
        elif order == Order.FORGET:
            self._snapshots.forget(fields[0])
        elif order == Order.EXPECT:
            self._snapshots.expect(fields[0])
        elif order == Order.WRITTEN:
            self._batches.note_written(*fields)
        elif order == Order.END:
            self._exit_code = 0

    def _tick(self, now: float) -> None:
        while received := signal.sigtimedwait(_PASSED_SIGNALS, 0):
            if received.si_signo == signal.SIGTERM:
                self._exit_code = 128 + signal.SIGTERM
            if self._running:
                self._running.process.signal(received.si_signo)
        for stream in self._streams.values():
            stream.flush_if_stale()
        is_late = self._waiting and now - self._waiting[0].arrived_at > _HELD_SECONDS_MAX
        if is_late and self._caller.channel and not self._snapshots.is_waiting:
            self._return_waiting()
        if not (running := self._running):
            is_idle = not self._waiting or self._snapshots.is_waiting
            if is_idle and now - self._caller.heard_at > _ALONE_SECONDS_MAX:
                self._exit_code = self._exit_code or 0
        elif running.process.has_exited():
            self._end_call(running)
        elif running.is_canceled and now - running.begun_at > ADVANCE_SECONDS:
            running.is_canceled, self._is_stuck = False, True
            self._caller.report(Report.STUCK)

    def _held(self) -> list[int]:
        running = [self._running.call] if self._running else []
        return [call.number for call in (*running, *self._waiting)]

    def _ask_for(self, name: str) -> None:
        self._caller.report(Report.MISSING, name)
        self._caller.flush()

    def _return_waiting(self) -> None:
        if self._waiting:
            self._caller.report(Report.RETURNED, [call.number for call in self._waiting])
            self._waiting.clear()

    def _begin_call(self) -> None:
        if self._running or not self._waiting or self._is_stuck or not self._forks.has_capacity():
            return
        if self._snapshots.is_waiting or (self._caller.channel and self._caller.is_behind):
            return
        call = self._waiting.popleft()
        process = self._forks.next(call.is_fresh)
        self._running = _Running(call, process, time.monotonic())
        self._caller.poll.register(process.outcomes, select.POLLIN)
        process.begin(call.number, call.data)

    def _end_call(self, running: _Running) -> None:
        call, process, self._running = running.call, running.process, None
        self._caller.poll.unregister(process.outcomes)
        outcome, imports = process.outcome()
        seconds = time.monotonic() - running.begun_at
        self._finish_lines()
        if process.lingers and not self._has_mentioned_threads:
            self._has_mentioned_threads = True
            self._say("a call left a thread running; what it writes arrives after the result")
        # What a call does after the stop signal is no result: it may run again elsewhere.
        if self._exit_code is None:
            batch = 0
            try:
                if paths := self._written.take():
                    batch = self._batches.add(paths, call.number, call.version)
                    if process.calls_left or process.lingers:
                        self._batches.note_mapped(process.mapped_files())
            except OSError as error:
                outcome = (Ending.RAISED, pickle.dumps(error), "while copying the call's files")
            fields = (call.number, seconds, batch, outcome)
            self._caller.report(Report.RESULT, *fields, content=outcome[1])
            self._offer_files()
        if not process.calls_left:
            if imports or not self._waiting:
                self._caller.flush()
            self._forks.replace(call.is_fresh, imports, seconds)

    def _prepare_fork(self) -> None:
        """In a fork: closes the worker's sockets, redirects output, and unblocks signals."""
        self._caller.close_in_fork()
        self._snapshots.close_in_fork()
        for stream in self._streams.values():
            stream.redirect()
        _set_mask(signal.SIG_SETMASK, ())

    def _offer_files(self, is_last: bool = False) -> None:
        if offer := self._batches.offer(is_last):
            self._caller.report(Report.FILES, *offer)

    def _finish_lines(self) -> None:
        for reader, _ in self._printed.poll(0):
            self._streams[reader].read()
        for stream in self._streams.values():
            stream.flush()

    def _print(self, stream: str, data: bytes) -> None:
        was_dropping = self._is_dropping_output
        self._is_dropping_output = self._caller.is_behind and not self._caller.channel
        if not self._is_dropping_output:
            self._caller.report(Report.OUTPUT, stream, data, content=data)
        elif not was_dropping:
            self._say(f"output is missing here; see: client logs {os.environ['MAGPIE_TASK_ID']}")

    def _say(self, line: str) -> None:
        self._caller.report(Report.OUTPUT, "stderr", os.fsencode(f"magpie: {line}\n"))

    def _end(self) -> None:
        self._snapshots.release_all()
        deadline = time.monotonic() + EXIT_SECONDS_MAX
        while not self._forks.end() and time.monotonic() < deadline:
            self._printed.poll(_GATHER_SECONDS * 1000)
            self._finish_lines()
        self._finish_lines()
        if not self._forks.end():
            self._say(
                f"stopped a process that took over {EXIT_SECONDS_MAX:g} s to exit; "
                "its files may be incomplete"
            )
        self._batches.add_last(self._written.take())
        self._offer_files(is_last=True)
        self._caller.save()
        self._snapshots.leave()

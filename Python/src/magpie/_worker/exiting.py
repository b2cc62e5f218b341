"""Python's exit sequence, with a limit on the wait for threads that a call has left running."""

import atexit
import contextlib
import gc
import io
import os
import sys
import threading
import time
from collections.abc import Callable

from .protocol import THREADS_SECONDS_MAX
from .threads import Activity

# Long enough for the idle threads of a pool to end.
_PROMPT_SECONDS = 0.2
# Threads that neither compute nor write for this long count as asleep.
_QUIET_SECONDS = 2.0
_HANDLERS_SECONDS_MAX = 5.0
_BUFFERED = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)


def join_threads(exit_code: int, when_slow: Callable[[], None] = lambda: None) -> None:
    """Waits for all non-daemon threads. Exits the process if they are idle or take too long.

    `when_slow` is called, on another thread, unless they end promptly.
    """
    if threading.active_count() == 1:
        return
    joined = threading.Event()
    watchdog = threading.Thread(target=_watch, args=[joined, exit_code, when_slow], daemon=True)
    if _awaited():
        try:
            watchdog.start()
        except RuntimeError:
            _flush_files()
            when_slow()
            _stop("the task could start no more threads", exit_code)
    # `_shutdown` also tells pools to end their threads, and works only on the main thread.
    threading._shutdown()  # type: ignore[attr-defined]
    joined.set()
    if watchdog.is_alive():
        watchdog.join()


def finalize() -> None:
    """Runs the remaining steps of Python's exit that can write files."""
    atexit._run_exitfuncs()
    _flush_files()


def _awaited() -> list[str]:
    main = threading.main_thread()
    return [each.name for each in threading.enumerate() if not each.daemon and each is not main]


def _watch(joined: threading.Event, exit_code: int, when_slow: Callable[[], None]) -> None:
    if joined.wait(_PROMPT_SECONDS) or not _awaited():
        return
    _flush_files()
    when_slow()
    deadline, after = time.monotonic() + THREADS_SECONDS_MAX, Activity()
    while not joined.wait(_QUIET_SECONDS) and _awaited():
        before, after = after, Activity()
        if not after.shows_work_since(before):
            _stop(f"idle for {_QUIET_SECONDS:g} s", exit_code)
        if time.monotonic() >= deadline:
            _stop(f"still busy after {THREADS_SECONDS_MAX:g} s", exit_code)


def _stop(reason: str, exit_code: int) -> None:
    line = (
        f"magpie: stopped threads that a call left running ({reason}): {', '.join(_awaited())}; "
        "their files may be incomplete; to let them finish, join them before the call returns\n"
    )
    try:
        with contextlib.suppress(OSError):
            os.write(2, line.encode(errors="replace"))
        # An exit handler may wait for one of those threads, so the handlers get a time limit.
        handlers = threading.Thread(target=atexit._run_exitfuncs, daemon=True)
        handlers.start()
        handlers.join(_HANDLERS_SECONDS_MAX)
        _flush_files()
    finally:
        os._exit(exit_code)


def _flush_files() -> None:
    if sys.stdout is not sys.__stdout__ or sys.stderr is not sys.__stderr__:
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError, AttributeError):
                stream.flush()
    for file in [found for found in gc.get_objects() if type(found) in _BUFFERED]:
        with contextlib.suppress(OSError, ValueError):
            # Flushing a pipe could block.
            if file.seekable():
                file.flush()

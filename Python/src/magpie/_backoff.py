"""Keeps a worker on a bad GPU or node from failing most calls, as nodes do for arrays."""

import time

# A worker backs off if so many of its first calls have failed, each in less than `_QUICK_SECONDS`.
_FAILURES_MIN = 3
_QUICK_SECONDS = 60.0
# The length of the first backoff. Each later one is twice as long.
_BACKOFF_SECONDS = 60.0


class Backoff:
    """One worker's backoff. One successful call ends it for good, since exceptions are normal."""

    def __init__(self) -> None:
        self._failures = 0
        self._has_worked = False
        self._seconds = _BACKOFF_SECONDS
        self._end = 0.0

    def note(self, has_failed: bool, seconds: float) -> None:
        self._has_worked |= not has_failed or seconds >= _QUICK_SECONDS
        self._failures = 0 if self._has_worked else self._failures + 1
        if self._failures >= _FAILURES_MIN and not self.is_due():
            self._end = time.monotonic() + self._seconds
            self._seconds *= 2

    def is_suspect(self) -> bool:
        return self._failures > 0

    def is_due(self) -> bool:
        return self.is_suspect() and time.monotonic() < self._end

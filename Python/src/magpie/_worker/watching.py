"""Finds the paths that have changed in some folders. The caller uses it too."""

import contextlib
import ctypes
import errno
import os
import select
import stat
import struct
import time
from collections.abc import Callable, Iterable, Iterator

# From inotify(7).
_EVENT = struct.Struct("iIII")
_MODIFY, _ATTRIB, _CLOSE_WRITE, _MOVED_FROM, _MOVED_TO = 0x2, 0x4, 0x8, 0x40, 0x80
_CREATE, _DELETE, _MOVE_SELF, _OVERFLOW, _IGNORED = 0x100, 0x200, 0x800, 0x4000, 0x8000
_MASK = _MODIFY | _ATTRIB | _CLOSE_WRITE | _MOVED_FROM | _MOVED_TO | _CREATE | _DELETE | _MOVE_SELF
# File times advance in ticks of at most this length.
_TICK_SECONDS = 0.01

_Stamp = tuple[int, ...]


class Watch:
    """Finds changes with inotify, or by scanning every file if the kernel refuses that.

    Writes to a file for which `is_log` holds count only once it is closed.
    """

    def __init__(
        self,
        roots: Iterable[str],
        skips: Callable[[str], bool],
        is_log: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._roots = list(roots)
        self._skips = skips
        self._is_log = is_log
        self._libc = ctypes.CDLL(None, use_errno=True)
        self._descriptor: int = self._libc.inotify_init1(os.O_CLOEXEC)
        self._poll = select.poll()
        if self._descriptor >= 0:
            self._poll.register(self._descriptor, select.POLLIN)
        self._watched: dict[int, str] = {}
        self._stamps = dict(self._walk(self._roots))

    def changes(self) -> set[str]:
        """What was made, changed or removed since the last check."""
        if self._descriptor < 0:
            # Wait for a tick of the file clock, or the next write could leave the same stamp.
            time.sleep(_TICK_SECONDS)
            return self._compare_all()
        changed: set[str] = set()
        while self._descriptor >= 0 and self._poll.poll(0):
            for path, mask in self._events().items():
                changed |= self._compare_all() if mask & _OVERFLOW else self._compare(path, mask)
        return changed if self._descriptor >= 0 else changed | self._compare_all()

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
        self._descriptor = -1

    def _events(self) -> dict[str, int]:
        data, offset = os.read(self._descriptor, 1 << 16), 0
        masks: dict[str, int] = {}
        while offset < len(data):
            watch, mask, _, size = _EVENT.unpack_from(data, offset)
            offset += _EVENT.size + size
            name = os.fsdecode(data[offset - size : offset].rstrip(b"\0"))
            path = self._watched.get(watch, "") + (name and f"/{name}")
            masks[path] = masks.get(path, 0) | mask
            if mask & _IGNORED:
                self._watched.pop(watch, None)
        return masks

    def _compare(self, path: str, mask: int) -> set[str]:
        if mask == _MODIFY and self._is_log(path):
            return set()
        if not (found := dict(self._walk([path]))):
            return {path} if self._stamps.pop(path, None) else set()
        is_sure = mask & (_MODIFY | _CREATE | _MOVED_TO)
        changed = {name for name in found if is_sure or found[name] != self._stamps.get(name)}
        self._stamps.update(found)
        return changed

    def _compare_all(self) -> set[str]:
        before, self._stamps = self._stamps, dict(self._walk(self._roots))
        return {path for path, _ in before.items() ^ self._stamps.items()}

    def _walk(self, tops: list[str]) -> Iterator[tuple[str, _Stamp]]:
        paths = tops.copy()
        while paths:
            path = paths.pop()
            is_root = path in self._roots
            if not is_root and self._skips(path):
                continue
            with contextlib.suppress(OSError):
                status = os.lstat(path)
                if stat.S_ISDIR(status.st_mode):
                    self._add(path)
                    yield path, (status.st_mode,)
                    paths += [f"{path}/{name}" for name in os.listdir(path)]
                    continue
                if is_root:
                    self._add(path)
                yield path, (status.st_mode, status.st_size, status.st_mtime_ns, status.st_ino)

    def _add(self, path: str) -> None:
        if self._descriptor < 0:
            return
        watch = self._libc.inotify_add_watch(self._descriptor, os.fsencode(path), _MASK)
        if watch >= 0:
            self._watched[watch] = path
        elif ctypes.get_errno() in (errno.ENOSPC, errno.ENOMEM):
            self.close()

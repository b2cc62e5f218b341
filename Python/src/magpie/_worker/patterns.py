"""Matches paths against the patterns of `--download`.

A task has no `client` to ask, so this repeats `DownloadGlobs` of Sources/FileTrees. Both are tested
against tests/download_patterns.json.
"""

from __future__ import annotations

import functools
import itertools
import os
import re
from collections.abc import Callable, Sequence

from .protocol import WORK

# Tests one character of a name, or one name of a path. `None` in its place matches any number.
_Step = Callable[[str], bool]

# The POSIX classes, as pairs of first and last character.
_NAMED_CLASSES = {
    "alnum": "09AZaz",
    "alpha": "AZaz",
    "blank": "\t\t  ",
    "cntrl": "\0\x1f\x7f\x7f",
    "digit": "09",
    "graph": "!~",
    "lower": "az",
    "print": " ~",
    "punct": "!/:@[`{~",
    "space": "\t\n\r\r  ",
    "upper": "AZ",
    "xdigit": "09AFaf",
}
# One item of a class: a POSIX class, a character, or a range.
_CLASS_ITEM = re.compile(r"\[:([^]]*):]|\\?(.)(?:-(?!])\\?(.))?", re.DOTALL)


class DownloadPattern:
    """One pattern, which the client has already validated."""

    def __init__(self, text: str) -> None:
        names = os.path.relpath(os.path.join(WORK, text), WORK).split("/")
        names = [] if names == ["."] else names
        plain = itertools.takewhile(lambda name: not re.search(r"[*?[\\]", name), names)
        #: The absolute path that the pattern spells out before its first wildcard.
        self.literal_path = os.path.join(WORK, *plain)
        self._is_for_folders = text.endswith("/")
        self._steps: list[_Step | None] = [
            None if len(steps) > 1 and not any(steps) else functools.partial(_matches, steps)
            for steps in _parse("/".join(names))
        ]
        # A final `**` matches what is inside a folder, but not the folder.
        if self._steps[-1:] == [None]:
            self._steps.append(_anything)
        # A folder matches with everything below it.
        self._steps.append(None)

    def matches(self, path: str, is_folder: bool) -> bool:
        """Whether `path`, which is relative to /work, or one of its parents matches."""
        names = path.split("/")
        return _matches(
            self._steps, names[:-1] if self._is_for_folders and not is_folder else names
        )


def _parse(text: str) -> list[list[_Step | None]]:
    """The steps of each name in a pattern."""
    names: list[list[_Step | None]] = [[]] if text else []
    while text:
        character, text = text[0], text[1:]
        if character in "*?":
            names[-1].append(None if character == "*" else _anything)
        elif character == "[":
            step, text = _parse_class(text)
            names[-1].append(step)
        else:
            if character == "\\":
                character, text = text[0], text[1:]
            if character == "/":
                names.append([])
            else:
                names[-1].append(character.__eq__)
    return names


def _parse_class(text: str) -> tuple[_Step, str]:
    """Parses the class that follows a `[`. Returns its step, and the text after its `]`."""
    is_negated = text[0] in "!^"
    ranges: list[tuple[str, str]] = []
    for item in _CLASS_ITEM.finditer(text, int(is_negated)):
        if ranges and item[0][0] == "]":
            break
        name, low, high = item.groups()
        pairs = low + max(low, high or low) if low else _NAMED_CLASSES[name]
        ranges += zip(pairs[::2], pairs[1::2])

    def step(character: str) -> bool:
        return any(low <= character <= high for low, high in ranges) != is_negated

    return step, text[item.start() + 1 :]


def _anything(_: str) -> bool:
    return True


def _matches(steps: Sequence[_Step | None], items: Sequence[str]) -> bool:
    """Whether the steps match all items. Backtracks only to the latest `None`, to bound time."""
    index = position = 0
    retry: tuple[int, int] | None = None
    while position < len(items):
        if index < len(steps) and steps[index] is None:
            index += 1
            retry = (index, position)
        elif index < len(steps) and (step := steps[index]) and step(items[position]):
            index, position = index + 1, position + 1
        elif retry:
            index, position = retry = (retry[0], retry[1] + 1)
        else:
            return False
    return not any(steps[index:])

"""Turns keyword arguments into the options of `client run`."""

import os
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import TypeAlias

Value: TypeAlias = str | float | os.PathLike[str] | timedelta | datetime
Option: TypeAlias = Value | Iterable[Value] | Mapping[str, Value] | None


def flags(options: Mapping[str, Option]) -> list[str]:
    """`True` is a flag, a list repeats the option, and a mapping gives KEY=VALUE pairs."""
    words = []
    for name, value in options.items():
        # A trailing underscore lets a keyword such as `with` be a name.
        flag = "--" + name.rstrip("_").replace("_", "-")
        if value is True:
            words.append(flag)
        elif value is None or value is False:
            continue
        elif isinstance(value, Mapping):
            words += [f"{flag}={key}={_text(item)}" for key, item in value.items()]
        elif isinstance(value, Iterable) and not isinstance(value, str):
            words += [f"{flag}={_text(item)}" for item in value]
        else:
            words += [f"{flag}={text}"] if (text := _text(value)) else [flag, ""]
    return words


def _text(value: Value) -> str:
    if isinstance(value, timedelta):
        return f"{round(value.total_seconds() * 1000)}ms"
    if isinstance(value, datetime):
        return value.isoformat(timespec="seconds")
    return os.fspath(value) if isinstance(value, os.PathLike) else str(value)

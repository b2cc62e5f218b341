"""What one worker needs of a node."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from ._options import Option, flags

#: An entry of `client nodes -o json`.
Node = Mapping[str, Any]

_LIMITS = ("cpus", "memory", "pids", "disk")


def with_defaults(options: Mapping[str, Option]) -> dict[str, Option]:
    """Reserves one core for a worker without GPUs, so that workers spread over the nodes."""
    core = {} if _gpu_count(options) or options.get("gpu_memory") else {"cpus": 1}
    # The default core only reserves capacity, so a rootless node need not enforce it.
    is_strict = any(options.get(name) is not None for name in (*_LIMITS, "image"))
    return {**core, "best_effort": not is_strict, **options}


def slots(node: Node, options: Mapping[str, Option]) -> int:
    """How many workers fit the node's cores and its GPUs, of whatever model."""
    counts = []
    cards = node.get("resources", {}).get("gpu", {})
    if gpus := _gpu_count(options):
        counts.append(int(cards.get("total", 0)) // gpus)
    elif part := _size(options.get("gpu_memory")):
        counts.append(int(cards.get("total", 0)) * (int(cards.get("memory", 0)) // part))
    if options.get("cpus") or not counts:
        cpus = str(options.get("cpus") or 1)
        cores = float(cpus[:-1]) / 1000 if cpus.endswith("m") else float(cpus)
        if not cores > 0:
            raise ValueError("cpus must be greater than 0")
        counts.append(int((node.get("cpus") or 0) / cores))
    return min(counts)


def strict_limits(options: Mapping[str, Option]) -> dict[str, Option]:
    """The limits that a node must enforce."""
    names = () if options.get("best_effort") else _LIMITS
    return {name: options[name] for name in names if options.get(name)}


def needs_best_effort(nodes: Iterable[Node], options: Mapping[str, Option]) -> bool:
    """Whether some nodes are large enough, and none of those enforces limits.

    An unreachable or drained node counts, since it may return.
    """
    abilities = {
        node.get("limits")
        for node in nodes
        if node["state"] not in ("left", "evicted") and slots(node, options)
        # A node without the key runs no tasks, or is out of reach.
        if "limits" in node or node["eligible"]
    }
    return abilities == {False}


def without_limits(nodes: Iterable[Node], options: Mapping[str, Option]) -> list[str]:
    """The names of the live nodes that fit a worker, and enforce no limits."""
    return [
        node["name"]
        for node in nodes
        if node["state"] == "alive" and node.get("limits") is False and slots(node, options)
    ]


def _gpu_count(options: Mapping[str, Option]) -> int:
    """Parses N, MODEL:N and count=N. Any other value counts as 1; the client validates it."""
    for word in flags({name: options.get(name) for name in ("gpus", "resource")}):
        if word.startswith(("--gpus=", "--resource=gpu=")):
            count = re.search(r"[:=](\d+)$", word)
            return int(count[1]) if count else 1
    return 0


def _size(option: Option) -> int:
    """Parses bytes, or a size such as 8G. Any other value counts as 0; the client validates it."""
    found = re.fullmatch(r"(\d+\.?\d*) ?([kmgt]?)(i?b)?", str(option).lower())
    if found is None:
        return 0
    return int(float(found[1]) * (1 << 10 * " kmgt".index(found[2] or " ")))

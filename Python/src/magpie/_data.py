"""Gives all tasks of an executor the same version of each data set."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping

from ._cluster import Cluster
from ._options import Option, texts
from ._project import Project
from .errors import ClientError


def with_versions(
    options: Mapping[str, Option], project: Project | None, cluster: Cluster
) -> dict[str, Option]:
    """Names the current version of each set in `data` and in the project's file."""
    own = [_parts(word) for word in texts(options.get("data"))]
    mounts = list(own)
    if project:
        # As in the client, an option replaces the file's entry with the same path.
        paths = {os.path.abspath(os.path.expanduser(path or name)) for name, _, path in own}
        unplaced = {name for name, _, path in own if not path}
        for name, version, path in map(_parts, project.data):
            place = os.path.normpath(project.folder / os.path.expanduser(path or name))
            if place not in paths and name not in unplaced:
                mounts.append((name, version, place))
    if all(version for _, version, _ in mounts):
        return dict(options)
    try:
        sets = json.loads(cluster.ask("data", "-o", "json", wanted=lambda: True))
    except ClientError:
        # An unreachable node is reported later, through the futures.
        return dict(options)
    current = {each["name"]: each["version"] for each in sets if each["state"] == "current"}
    words = []
    for name, version, path in mounts:
        label = "@".join(filter(None, [name, version or current.get(name)]))
        words.append(f"{label}:{path}" if path else label)
    return {**options, "data": words}


def _parts(word: str) -> tuple[str, str, str]:
    label, _, path = word.partition(":")
    name, _, version = label.partition("@")
    return name, version, path

"""Asks the client about the project around the current folder."""

import json
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ._options import Option
from ._spawner import Spawner

# Prints the summary of a project. It fails for a bad file, which `client run` then reports.
_SUMMARY = ("init", "--dry-run", "--output=json")


class Project:
    """A project as the client reports it. Only the client reads `magpie.toml` and ignore rules."""

    def __init__(self, program: str, summary: Mapping[str, Any]) -> None:
        self._program = program
        self.folder = Path(summary["folder"])
        #: The paths that `magpie.toml` sends besides the folder.
        self.sources = [Path(path).resolve() for path in summary["sources"]]
        #: The data sets in `magpie.toml`.
        self.data: list[str] = summary["options"].get("data", [])
        #: The options in `magpie.toml` that take one value and apply to workers, each with the
        #: other options that outrank it.
        self._defaults: dict[str, tuple[Option, list[str]]] = {
            name: (values[0] if values else True, summary["executor"][name])
            for name, values in summary["options"].items()
            if name in summary.get("executor", ())
        }

    @classmethod
    def find(cls, program: str, options: Mapping[str, Option]) -> "Project | None":
        if options.get("no_project") or not _has_file():
            return None
        result = subprocess.run(
            [program, *_SUMMARY], stdin=subprocess.DEVNULL, capture_output=True, check=False
        )
        summary = {} if result.returncode else json.loads(result.stdout)
        return cls(program, summary) if summary.get("exists") else None

    def with_defaults(self, options: Mapping[str, Option]) -> dict[str, Option]:
        """Adds the options in `magpie.toml` that no given one outranks."""
        given = {name.replace("_", "-") for name in options}
        kept = {
            name.replace("-", "_"): value
            for name, (value, rivals) in self._defaults.items()
            if given.isdisjoint(rivals)
        }
        return {**kept, **options}

    def excluded(self, spawner: Spawner) -> set[str]:
        """The paths that exist now, and are not sent."""
        output = spawner.output([self._program, *_SUMMARY], self.folder)
        return set(json.loads(output or b"{}").get("excluded", ()))


def with_project_switch(options: Mapping[str, Option]) -> dict[str, Option]:
    """Adds `no_project` for `here=False`, so that a project is not sent either."""
    is_off = options.get("here") is False and _has_file()
    return {**options, "no_project": True} if is_off else dict(options)


def _has_file() -> bool:
    return any((folder / "magpie.toml").exists() for folder in (Path.cwd(), *Path.cwd().parents))

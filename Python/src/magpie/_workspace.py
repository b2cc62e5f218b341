"""The local folders of an executor, and the plan of each job in them."""

import itertools
import pickle
import shutil
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from ._environment import Environment
from ._job import Plan
from ._options import Option, flags
from ._packing import Call, ObjectStore, Packer


class Workspace:
    """Calls wait in a temporary folder. Results come back as outputs do, so into the caller's."""

    def __init__(self, environment: Environment, options: Mapping[str, Option]) -> None:
        self._environment = environment
        self._options = {name: value for name, value in options.items() if name != "here"}
        self._numbers = itertools.count()
        self._results = Path(tempfile.mkdtemp(prefix=".magpie-results-", dir=environment.folder))
        (self._results / ".gitignore").write_text("*\n")
        self._calls = Path(tempfile.mkdtemp(prefix="magpie-calls-"))
        (self._calls / "objects").mkdir()
        self._store = ObjectStore(self._calls / "objects")

    def plan(self, members: Sequence[Sequence[Call]], parallel_max: int | None) -> Plan:
        """Packs the calls: a task for one member, and an array for several."""
        number = str(next(self._numbers))
        calls, results = self._calls / number, self._results / number
        calls.mkdir()
        try:
            packer = Packer(self._store, calls)
            for index, member in enumerate(members):
                packed = [packer.pack(call) for call in member]
                (calls / f"calls-{index}").write_bytes(pickle.dumps(packed))
            arguments = flags(self._options) + self._environment.prepare(calls)
        except BaseException:
            shutil.rmtree(calls)
            raise
        if not self._options.get("name"):
            arguments += flags({"name": _name(members[0][0])})
        if len(members) > 1:
            arguments += flags({"array": f"0-{len(members) - 1}", "max_parallel": parallel_max})
        relative = str(results.relative_to(self._environment.folder))
        if self._options.get("download") or not self._environment.sends_folder:
            arguments += flags({"download": relative})
        arguments += ["--", *self._environment.command(relative)]
        return Plan(arguments, self._environment.folder, calls, results)

    def sweep(self) -> None:
        """Deletes the large objects of jobs that have ended."""
        self._store.sweep()

    def remove(self) -> None:
        shutil.rmtree(self._calls, ignore_errors=True)
        shutil.rmtree(self._results, ignore_errors=True)


def _name(call: Call) -> str:
    name = str(getattr(call.function, "__name__", type(call.function).__name__))
    return (
        "".join(c for c in name if c.isascii() and (c.isalnum() or c == "_")).strip("_")[:60]
        or "python"
    )

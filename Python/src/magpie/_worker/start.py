"""The task's entry script, uploaded beside this package. Any Python 3 must be able to parse it."""

import importlib
import json
import os
import sys

if __name__ == "__main__":
    folder = os.path.dirname(os.path.abspath(__file__))
    with open(os.path.join(folder, "python.json"), encoding="utf-8") as file:
        caller = json.load(file)
    version = "{}.{}".format(*sys.version_info)
    if version != caller["version"]:
        sys.exit(
            f"the task has Python {version}, but its functions were pickled by Python "
            f"{caller['version']}; use an image with that version"
        )
    own = [entry for entry in sys.path if entry != folder]
    # The project joins the path afterwards, since its modules may hide the standard ones.
    sys.path[:] = [os.path.join(folder, "worker"), *own]
    main = importlib.import_module("_magpie_worker.main")
    at_home = importlib.import_module("_magpie_worker.places").at_home
    sys.path[:] = dict.fromkeys([*map(at_home, caller["path"]), *own])
    sys.exit(getattr(main, sys.argv[1])(sys.argv[2]))

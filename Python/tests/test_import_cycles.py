import ast
import graphlib
from importlib.util import resolve_name
from pathlib import Path

import magpie

PACKAGE = Path(magpie.__file__).parent


def module_name(path):
    parts = path.relative_to(PACKAGE.parent).with_suffix("").parts
    return ".".join(parts).removesuffix(".__init__")


def imports(path, modules):
    """Yields what a file imports anywhere, also in functions and under `TYPE_CHECKING`."""
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            package = module_name(path.with_name("__init__.py"))
            source = resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                yield name if (name := f"{source}.{alias.name}") in modules else source


def test_the_package_has_no_import_cycle():
    modules = {module_name(path): path for path in PACKAGE.rglob("*.py")}
    graph = {name: set(imports(path, modules)) for name, path in modules.items()}
    assert "magpie._pool" in graph["magpie.executor"]
    # Raises `CycleError`, which names the modules.
    graphlib.TopologicalSorter(graph).prepare()

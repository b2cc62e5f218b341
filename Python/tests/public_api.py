"""Prints what the package `magpie` offers, one fact per line; see Docs/Reference/Upgrading.md."""

import dataclasses
import inspect

import magpie

# The package's own classes call these; the manual does not offer them.
_INTERNAL = ("Executor.chunksize", "Executor.start", "Future.attach")


def _parameters(subject, function):
    parameters = list(inspect.signature(function).parameters.values())
    required = []
    for position, parameter in enumerate(parameters):
        if parameter.kind is parameter.VAR_POSITIONAL:
            yield f"{subject} takes more arguments"
        elif parameter.kind is parameter.VAR_KEYWORD:
            yield f"{subject} takes more keywords"
        elif parameter.name != "self":
            if parameter.kind is not parameter.KEYWORD_ONLY:
                yield f"{subject} takes {parameter.name} at {position}"
            if parameter.kind is not parameter.POSITIONAL_ONLY:
                yield f"{subject} takes {parameter.name}="
            if parameter.default is parameter.empty:
                required.append(parameter.name)
    yield f"{subject} requires ({', '.join(required)})"


def _members(name, kind):
    for base in kind.__mro__[1:-1]:
        yield f"{name} is a {base.__name__}"
    if dataclasses.is_dataclass(kind):
        yield from (f"{name}.{field.name}" for field in dataclasses.fields(kind))
    # Skip members inherited from the standard library: they differ between versions of Python.
    for base in kind.__mro__:
        for key, member in vars(base).items() if base.__module__.startswith("magpie") else ():
            if (key.startswith("_") and key != "__init__") or f"{name}.{key}" in _INTERNAL:
                continue
            yield f"{name}.{key}"
            if inspect.isfunction(member):
                yield from _parameters(f"{name}.{key}", member)


def facts():
    found = set(magpie.__all__)
    for name in magpie.__all__:
        if inspect.isclass(kind := getattr(magpie, name)):
            found.update(_members(name, kind))
        elif inspect.isfunction(kind):
            found.update(_parameters(name, kind))
    for instance in (magpie.Future(), magpie.TaskError("")):
        name = type(instance).__name__
        found.update(f"{name}.{key}" for key in vars(instance) if not key.startswith("_"))
    return found


if __name__ == "__main__":
    print("\n".join(sorted(facts())))

"""Tells Scripts/trials/training what a rank does, and slows it down enough to be hit.

The programs load nothing from the witness's folder, which outlives the nodes.
"""

import hashlib
import os
import time
from collections import OrderedDict
from collections.abc import Iterable
from pathlib import Path

import torch

FOLDER = Path("/witness")
STEPS_PER_SAVE = 2
# The steps between two saves outlast the half second of quiet that a checkpoint needs.
STEP_SECONDS = 0.6
SAVE_SECONDS = 1.5


def note(event: str, step: int = 0, weights: Iterable[torch.Tensor] = ()) -> None:
    """Appends the line TOKEN RANK EVENT STEP DIGEST TIME."""
    digest = hashlib.sha256(b"".join(part.detach().numpy().tobytes() for part in weights))
    token, rank = os.environ["MAGPIE_FENCING_TOKEN"], os.environ["RANK"]
    with (FOLDER / "events").open("a") as events:
        events.write(f"{token} {rank} {event} {step} {digest.hexdigest()[:16]} {time.time()}\n")


def linger(seconds: float) -> None:
    """Stands in for a large model, until the trial has had all its moments."""
    if not (FOLDER / "hurry").exists():
        time.sleep(seconds)


class Ballast:
    """Takes long to write, while its file is open and unfinished. It loads as an empty dict."""

    def __init__(self, *, is_heavy: bool) -> None:
        self.is_heavy = is_heavy

    def __reduce__(self) -> tuple[type, tuple[()]]:
        if self.is_heavy:
            note("writing")
            linger(SAVE_SECONDS)
            note("written")
        return OrderedDict, ()

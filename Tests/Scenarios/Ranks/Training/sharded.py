"""Trains with FSDP for argv[1] saves, as in the tutorial of torch.distributed.checkpoint.

Each rank has half of the weights and of the optimizer's state, and rewrites its shard in place.
"""

import os
import sys
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
import witness
from torch.distributed.checkpoint.state_dict import get_state_dict, set_state_dict
from torch.distributed.checkpoint.stateful import Stateful
from torch.distributed.fsdp import fully_shard


class AppState(Stateful):
    """All that the next step depends on."""

    def __init__(self, model: torch.nn.Module, optimizer: torch.optim.Optimizer) -> None:
        self.model, self.optimizer, self.step = model, optimizer, 0

    def state_dict(self) -> dict[str, Any]:
        model, optimizer = get_state_dict(self.model, self.optimizer)
        return {"model": model, "optimizer": optimizer, "step": self.step}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        set_state_dict(
            self.model,
            self.optimizer,
            model_state_dict=state["model"],
            optim_state_dict=state["optimizer"],
        )
        self.step = state["step"]

    def note(self, event: str) -> None:
        witness.note(event, self.step, (part.to_local() for part in self.model.parameters()))


def main() -> None:
    """Resumes if the folder has anything, so that a broken checkpoint fails."""
    dist.init_process_group("gloo")
    rank, size = dist.get_rank(), dist.get_world_size()
    torch.manual_seed(7)
    model = torch.nn.Sequential(torch.nn.Linear(4, 32), torch.nn.Tanh(), torch.nn.Linear(32, 4))
    fully_shard(model, mesh=dist.init_device_mesh("cpu", (size,)))
    assert all(part.to_local().numel() * size == part.numel() for part in model.parameters())
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    app = AppState(model, optimizer)
    witness.note("loading")
    if os.listdir("ckpt"):
        dcp.load({"app": app}, checkpoint_id="ckpt")
    app.note("loaded")
    for save in range(app.step // witness.STEPS_PER_SAVE, int(sys.argv[1])):
        for _ in range(witness.STEPS_PER_SAVE):
            torch.manual_seed(app.step * size + rank)
            inputs = torch.randn(16, 4)
            (model(inputs) - inputs.sin()).square().mean().backward()
            optimizer.step()
            optimizer.zero_grad()
            app.step += 1
            witness.linger(witness.STEP_SECONDS)
        # The ranks take turns at being the last to finish.
        ballast = witness.Ballast(is_heavy=save % size == rank)
        dcp.save({"app": app, f"ballast-{rank}": ballast}, checkpoint_id="ckpt")
        app.note("saved")
    app.note("finished")
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()

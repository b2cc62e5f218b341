"""Trains a small model with DistributedDataParallel, and compares it with one process's result."""

import copy
import os
import time
from pathlib import Path

import torch
import torch.distributed as dist

STEPS = 20
CHECKPOINT = Path("ckpt/model.pt")


def descend(model: torch.nn.Module, inputs: torch.Tensor) -> None:
    """Takes one step towards the sum of the inputs' sines."""
    model.zero_grad()
    (model(inputs) - inputs.sin().sum(1, keepdim=True)).square().mean().backward()
    with torch.no_grad():
        for weights in model.parameters():
            weights.sub_(0.05 * weights.grad)


def main() -> None:
    """Resumes from the checkpoint; a first attempt waits for ever after step PAUSE_AT."""
    dist.init_process_group("gloo")
    rank, size = dist.get_rank(), dist.get_world_size()
    torch.manual_seed(7)
    torch.set_default_dtype(torch.float64)
    batches = torch.randn(STEPS, 60, 4)
    model = torch.nn.Sequential(torch.nn.Linear(4, 16), torch.nn.Tanh(), torch.nn.Linear(16, 1))
    alone, start = copy.deepcopy(model), 0
    if CHECKPOINT.exists():
        start, state = torch.load(CHECKPOINT)
        model.load_state_dict(state)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in range(start + 1, STEPS + 1):
        descend(parallel, batches[step - 1, rank::size])
        if rank == 0 and step % 10 == 0:
            torch.save((step, model.state_dict()), CHECKPOINT)
        while str(step) == os.environ.get("PAUSE_AT"):
            dist.barrier()
            time.sleep(0.2)
    for batch in batches:
        descend(alone, batch)
    torch.testing.assert_close(model.state_dict(), alone.state_dict(), rtol=0, atol=1e-12)
    Path(f"result-{rank}").write_text(f"right, with {size} ranks from step {start}\n")
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()

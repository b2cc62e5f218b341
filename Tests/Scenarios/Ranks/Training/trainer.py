"""Trains a tiny GPT-2 with Transformers' Trainer for argv[1] saves.

Dropout makes the weights depend on each rank's random state, which that rank alone saves.
"""

import sys
from typing import Any

import torch
import torch.distributed as dist
import transformers
import witness
from transformers import TrainerState
from transformers.trainer_utils import get_last_checkpoint


class Witness(transformers.TrainerCallback):
    """Reports loads and saves."""

    def on_train_begin(self, _: object, state: TrainerState, *__: object, **parts: Any) -> None:
        witness.note("loaded", state.global_step, parts["model"].parameters())

    def on_step_end(self, *_: object, **__: object) -> None:
        witness.linger(witness.STEP_SECONDS)

    def on_save(self, _: object, state: TrainerState, *__: object, **parts: Any) -> None:
        witness.note("saved", state.global_step, parts["model"].parameters())


def main() -> None:
    """Resumes from the newest folder, so that a broken one fails."""
    arguments = transformers.TrainingArguments(
        output_dir="ckpt",
        max_steps=int(sys.argv[1]) * witness.STEPS_PER_SAVE,
        save_steps=witness.STEPS_PER_SAVE,
        save_total_limit=2,
        per_device_train_batch_size=2,
        use_cpu=True,
        ddp_backend="gloo",
        disable_tqdm=True,
    )
    transformers.set_seed(7)
    texts = [{"input_ids": text, "labels": text} for text in torch.randint(32, (52, 8))]
    model = transformers.GPT2LMHeadModel(
        transformers.GPT2Config(
            vocab_size=32, n_embd=16, n_layer=1, n_head=2, bos_token_id=0, eos_token_id=0
        )
    )
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    optimizer.register_state_dict_post_hook(
        lambda _, state: {**state, "ballast": witness.Ballast(is_heavy=True)}
    )
    trainer = transformers.Trainer(
        model, arguments, train_dataset=texts, optimizers=(optimizer, None), callbacks=[Witness()]
    )
    # Each rank draws other dropout masks, so that one rank's state cannot pass for the other's.
    torch.manual_seed(dist.get_rank())
    witness.note("loading")
    trainer.train(resume_from_checkpoint=get_last_checkpoint("ckpt"))
    witness.note("finished", trainer.state.global_step, model.parameters())
    dist.barrier()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()

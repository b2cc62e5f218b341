"""A small Lightning training that logs for TensorBoard, slowly enough to be watched."""

import json
import pathlib
import sys
import time

import lightning
import torch

RATE = float(sys.argv[1])


class Line(lightning.LightningModule):
    def __init__(self, rate):
        super().__init__()
        self.save_hyperparameters()
        self.layer = torch.nn.Linear(1, 1)

    def training_step(self, batch, _):
        time.sleep(0.5)
        loss = torch.nn.functional.mse_loss(self.layer(batch), 3 * batch + 1)
        self.log("loss", loss)
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=self.hparams.rate)


lightning.seed_everything(1)
trainer = lightning.Trainer(max_epochs=8, log_every_n_steps=1, enable_progress_bar=False)
trainer.fit(Line(RATE), torch.utils.data.DataLoader(torch.randn(80, 1), batch_size=8))
pathlib.Path("results").mkdir(exist_ok=True)
final = {"loss": float(trainer.callback_metrics["loss"])}
pathlib.Path(f"results/{sys.argv[1]}.json").write_text(json.dumps(final))
print("loss", final["loss"])

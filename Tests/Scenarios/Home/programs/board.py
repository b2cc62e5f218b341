"""Logs a table and a model with Weights & Biases, or with `check`, looks for their files."""

import glob
import os
import re
import sys

import wandb

if sys.argv[1:] == ["check"]:
    with open(glob.glob("wandb/latest-run/*.wandb")[0], "rb") as log:
        files = set(re.findall(rb"/[\w./-]+/staging/tmp\w{8}", log.read()))
    print(len(files), sum(map(os.path.exists, files)))
else:
    with wandb.init(project="trial", mode="offline") as run:
        run.log({"table": wandb.Table(columns=["step"], data=[[1], [2]])})
        with open("model.txt", "w") as file:
            file.write("weights")
        run.log_artifact("model.txt", type="model")

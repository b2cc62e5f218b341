#!/usr/bin/python3
# fmt: off
#SBATCH --job-name=analysis
#SBATCH --cpus-per-task=2
#SBATCH --mem=200M
#SBATCH --begin=now+5
#SBATCH --input=samples.txt
#SBATCH --output=analysis.out
# fmt: on
"""A batch script that is not a shell's."""

import multiprocessing
import os
import sys

with multiprocessing.Pool(int(os.environ["SLURM_CPUS_PER_TASK"])) as pool:
    print(pool.map(str.upper, sys.stdin.read().split()))

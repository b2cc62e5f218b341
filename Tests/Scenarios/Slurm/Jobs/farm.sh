#!/bin/bash
#SBATCH --ntasks=2
#SBATCH --mem-per-cpu=64M
#SBATCH --output=farm.out

# Four steps share two CPUs; a step fails if it finds two others at work.
for item in 1 2 3 4; do
    srun --exclusive -n 1 -c 1 --output="item-$item.out" sh -c \
        "mkdir slot1 2>/dev/null && slot=1 || { mkdir slot2 && slot=2; } || exit; sleep 1; echo $item; rmdir slot\$slot" \
        2>/dev/null &
done
wait
echo finished

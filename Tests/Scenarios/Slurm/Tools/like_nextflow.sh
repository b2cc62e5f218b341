#!/bin/bash
# Runs the Slurm commands that Nextflow's executor runs.
set -eu
mkdir nextflow && cd nextflow
printf '%s\n' '#!/bin/bash' '#SBATCH '{'-J nf-a',"-o $PWD/.command.log",--no-requeue,'--signal B:USR2@30','-c 1','-t 00:10:00','--mem 100M'} \
    'echo 0 >.exitcode; [ ! -e slow ] || sleep 600' >.command.run
await_state() {
    until squeue --noheader -o '%i %t' -t all -u "$USER" | grep -x "${job##* } $1"; do
        [ "$SECONDS" -lt 600 ] || { echo "timed out waiting for the state $1" >&2 && exit 1; }
        sleep 1
    done
}
job=$(sbatch .command.run)
await_state CD
grep -x 0 .exitcode
touch slow
job=$(sbatch .command.run)
await_state R
scancel "${job##* }"
await_state CA

#!/usr/bin/env bash
# Submits the scripts in Jobs from the current folder with whichever Slurm is on PATH, and prints what a user sees:
# standard output, exit codes and files. Scripts/trials/slurm-comparison compares two such transcripts.
#
# shellcheck disable=SC2016,SC2317 # Jobs expand their own variables, and call `module`.
jobs=$(dirname "$0")/Jobs
export SBATCH_ACCOUNT=root
umask 027
module() { echo "module $*"; }
export -f module
mkdir logs scratch results
printf '%s\n' a b c d e f g >samples.txt

# Messages on standard error are worded differently, and are not compared.
show() {
    echo "\$ ${*//$jobs\//}"
    "$@" 2>.errors
    local code=$?
    [ $code -eq 0 ] || echo "exit code $code"
}

submit() { sbatch --parsable "$@" 2>/dev/null; }
until_prints() {
    local end=$((SECONDS + 600))
    until [ "$("${@:2}" 2>&1)" = "$1" ]; do
        [ "$SECONDS" -lt "$end" ] || { echo "timed out waiting for '$1' from: ${*:2}" >&2 && exit 1; }
        sleep 1
    done
}
states() { sacct -nXP -j "$1" -o State | cut -d ' ' -f 1 | sort -u | paste -sd ' '; }
wait_for_all() { until_prints '' squeue -h; }

show sinfo -n node1
for options in -N -s -Nl; do show sinfo -n node1 $options | grep -v '^... ... .. ..:'; done
show sinfo -n node1 -o '%P|%a|%l|%D|%T|%c|%m|%G|%C'
show sinfo -a -n node1 -o '%P %G %l %p %c %m %I %M %B %S %X %Y %Z %b'
show sbatch --wait -o export.out --mem 64 --export='ALL,L="a,b","M=c,d",N=e' --wrap 'printenv L M N'
show scontrol show hostnames 'gpu[08-10],login'

slow=$(submit "$jobs/timeout.sh")
renewable=$(submit --requeue --output=renewable.out "$jobs/timeout.sh")
warned=$(submit "$jobs/checkpoint.sh")
for job in serial.sh openmp.sh array.sh tasks.sh farm.sh analysis.py; do show sbatch --wait "$jobs/$job"; done
for name in first second; do show sbatch --wait "$jobs/scratch.sh" $name 'two words'; done
first=$(submit "$jobs/stage.sh" one)
second=$(submit --dependency="afterok:$first" "$jobs/stage.sh" two 3)
submit --dependency="afternotok:$second" "$jobs/stage.sh" rescue >/dev/null
show sbatch --wait --dependency=singleton "$jobs/stage.sh" last
show sbatch --wait -o /dev/null --mem 64 --wrap 'kill -9 $$'
wait_for_all
until_prints 'COMPLETED TIMEOUT' states "$slow,$renewable,$warned"
show sacct -XP -o JobName,State,ExitCode,AllocCPUS,ReqMem,Timelimit,Partition,User | LC_ALL=C sort
show sacct -j "$first"
show sacct -j "$first" -X -o jobid,jobname%3,state%-12,elapsed,start,end,nodelist,timelimit,reqmem,nnodes,user
show sacct -j "$first" -b -p

(ulimit -Ss 65536 && show sbatch --wait "$jobs/steps.sh")
show sbatch --wait --mem 64 '--array=[0-2]%2' -o /dev/null --wrap true
show salloc --mem 200 -n 2 sh -c 'echo $SLURM_NTASKS; srun --label printenv SLURM_STEP_ID | sort; exit 3'
hearing=$(submit "$jobs/signals.sh")
until_prints $'up\nup' cat heard-task heard-worker
show scancel --signal USR1 "$hearing"
until_prints $'up\nUSR1' cat heard-task
show scancel --batch --signal USR2 "$hearing"
until_prints USR2 cat heard-script
show scancel "$hearing"
wait_for_all
# Scripts/trials/slurm-comparison takes this line out of the transcript.
submit --wait --mem 200 -o .timing --wrap 'TIMEFORMAT="200 steps: %R s" bash -c "time for _ in {1..200}; do srun -Q true || echo failed; done"' >/dev/null
cat .timing

long=$(submit -J averylongname -t 1-2:03:04 --mem 64 -o long.out --wrap 'exec sleep 600')
array=$(submit -a 0-9%1 -t 30 --mem 64 -o /dev/null --wrap 'sleep 600')
child=$(submit -d "afterok:$long" --mem 64 --wrap true)
later=$(submit --begin now+1hour --mem 64 --wrap true)
until_prints $'BeginTime\nDependency\nJobArrayTaskLimit\nNone\nNone' sh -c 'squeue -ho %r | sort'
for job in "$long" "$array" "$child" "$later"; do show squeue -j "$job"; done
show squeue --me -l -t running -n averylongname | grep -v '^... ... .. ..:'
show squeue -j "$long" -o '%i|%j|%T|%l|%D|%C|%m|%P|%u|%Z|%K'
show squeue -j "$long" -O jobid,name:8,state:.12,numcpus
show squeue -hr -j "$array" -t pd -o %i
show scontrol show job "$long" | tr ' ' '\n' | sort |
    grep -E '^(JobId|JobName|JobState|Reason|Requeue|ExitCode|TimeLimit|Partition|NodeList|NumCPUs|WorkDir|StdOut)='
show scancel "$child" "$later"
show scancel "$array"
show scancel --name averylongname
wait_for_all
until_prints CANCELLED states "$long"
show squeue -h -t all -j "$long" -o '%t %T'

show srun --mem 64 -n 2 --label echo hello | sort
show srun --mem 64 sh -c 'cat; exit 3' <<<input
show srun --mem 64 no-such-program </dev/null
show srun --mem 64 sh -c 'kill -9 $$' </dev/null

echo 'echo no interpreter' >.plain
printf '#!/bin/sh\n#SBATCH --job-name two words\n' >.directive
while read -ra words; do show "${words[@]}" </dev/null; done <<'LINES'
sbatch .plain
sbatch .directive
sbatch missing.sh
sbatch --bogus --wrap true
sbatch --time soon --wrap true
sbatch --mem lots --wrap true
sbatch --mem 99T --wrap true
sbatch --partition none --wrap true
sbatch --array x --wrap true
sbatch --constraint none --wrap true
sbatch --gres gpu:1 --wrap true
sbatch --wrap true .plain
srun
srun --bogus true
squeue -j 999
squeue -j 998,999
squeue -t bogus
sacct -j 999
sacct -o bogus
sacct -nu root -o Account%256 | tail -1
scancel
scancel 999
scancel abc
scancel -s USR1 999
scontrol show job 999
scontrol bogus
LINES

find . -type f ! -name '.*' | sort | while read -r file; do
    echo "== $file $(stat -c %a "$file")"
    cat "$file"
done

# shellcheck shell=bash
# The parts of Scripts/trials/lab-host. Sourced, not run.
#
# gpu3 is the virtual machine that set-up-host describes. Only it takes tasks; gpu1 and gpu2 keep the quorum.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; the trial sets the variables.

failed=()

# try DESCRIPTION COMMAND...: runs a check, records a failure, and cancels leftover tasks.
try() {
    local before=$failures
    check "$@"
    [ "$failures" -eq "$before" ] || failed+=("$part: $1")
    client cancel --mine >/dev/null 2>&1 || true
}

# login SCRIPT: runs the script over ssh as the NSS user.
login() { laptop ssh -n gpu3 "PATH=~/.local/bin:\$PATH; set -e; $1"; }

# submit ARGUMENT...: runs `client run` as the NSS user.
submit() { login "client run ${*@Q}"; }

# task_has TASK FILTER: the jq filter holds for the task's status.
task_has() {
    local status
    status=$(client status -o json "$1" | jq -c 'del(.spec, .outputs)')
    jq --exit-status "$2" <<<"$status" || { echo "not $2: $status" && false; }
}

# await_task TASK FILTER: polls slowly, since the emulator needs the CPU.
await_task() {
    local end=$((SECONDS + timeout))
    until task_has "$1" "($2) or (.state | IN(\"complete\", \"failed\", \"lost\"))" >/dev/null ||
        [ "$SECONDS" -ge "$end" ]; do sleep 2; done
    task_has "$@"
}

# ---- the cluster and the docs --------------------------------------------------------------------

# Prints the client's commands in the README's "Start".
readme_commands() { sed -n '/^## Start/,/^## Use/p' "$root/README.md" | grep -E '^([A-Z]+=[^ ]+ )?client '; }

# Copying the programs takes minutes under emulation, however short --timeout is.
# shellcheck disable=SC2034
allow_time() { lab_deadline=(timeout -k 10 $((timeout + 600))); }

# bootstraps sudo|rootless
bootstraps() {
    local host
    allow_time
    touch "$lab/cluster"
    for host in "${three[@]}"; do
        on "$host" rm -f /etc/sudoers.d/trial
        [ "$1" != sudo ] || on "$host" tee /etc/sudoers.d/trial <<<'lab ALL=(ALL) NOPASSWD: ALL'
    done
    says 0 "gpu3 +up .* ${1/sudo/root} .* systemd" laptop sh -c "$(readme_commands | grep 'cluster up')"
    cluster up gpu1 gpu2 --set no-tasks
    [ "$1" != sudo ] ||
        cluster up --set allow-volume=/home --set allow-volume=/nfs --set shared-dir=/nfs/shared --set shared-dir=/nfs/auto
    echo "$1" >"$lab/cluster"
}

deletes_cluster() {
    allow_time
    rm "$lab/cluster"
    cluster down --delete-data --force "${three[@]}"
}

has_cluster() { grep -qsx "$1" "$lab/cluster"; }

# run_part: runs $part on the kind of cluster that its name begins with, or else without one.
run_part() {
    local kind=${part%%-*}
    [ ! -e "$lab/cluster" ] || has_cluster "$kind" || try "down deletes the cluster" deletes_cluster
    if [[ $kind == sudo || $kind == rootless ]]; then
        has_cluster "$kind" || try "the README's command makes a cluster" bootstraps "$kind"
        has_cluster "$kind" || return 0
    fi
    "part_${part//-/_}"
}

part_down() { :; }

follows_readme() {
    laptop sh -ec 'rm -rf readme; mkdir readme; cat >readme/train.py' \
        <<<'import os; print(os.environ["SEED"], file=open("model", "w"))'
    laptop env --chdir=readme sh -exc "$(readme_commands | grep -v 'cluster up')"
    prints 3 laptop cat readme/model
}

# Runs outside the project, whose defaults could ask for best effort.
follows_readme_in_python() {
    laptop mkdir -p calls
    laptop tee calls/example.py >/dev/null <<END
train, learning_rates = lambda rate: 2 * rate, [1, 2, 3]
$(sed -n '/^```python$/,/^```$/{/^```/!p}' "$root/README.md")
print(scores)
END
    prints '[2, 4, 6]' laptop env --chdir=calls python example.py
}

follow_docs() {
    try "the README's first commands work as printed" follows_readme
    try "the README's Python works as printed" follows_readme_in_python
    laptop rm -rf fit
    try "the tutorial works as printed" follows_tutorial
}

part_sudo_docs() { follow_docs; }

part_rootless_docs() { follow_docs; }

# ---- sudo ----------------------------------------------------------------------------------------

uses_private_home() {
    login 'rm -rf set; mkdir set; echo data >set/in'
    says 1 'Permission denied' on gpu3 cat /home/lab/set/in
    submit -v /home/lab/set:/d cp /d/in /d/out
    prints $'data\nlab' login 'cat set/out; stat -c %U set/out'
}

# reads_group_folder FOLDER GROUP
reads_group_folder() {
    login "mkdir -p $1; chgrp $2 $1; chmod 2770 $1; echo data >$1/in"
    says 1 'Permission denied' on gpu3 cat "$1/in"
    says 1 'Read-only file system' submit -v "$1:/d:ro" sh -c 'cat /d/in && touch /d/new'
    said_times 1 '^data$'
}

part_sudo_nfs() {
    try "a volume below a home of mode 0700 can be read and written" uses_private_home
    try "a group's folder of mode 2770 is a read-only volume" reads_group_folder /nfs/shared/ours team
    try "one of the primary group is a read-only volume" reads_group_folder /nfs/shared/mine lab
    try "one below a group's folder is a read-only volume" reads_group_folder /nfs/team/set team
}

# job SCRIPT: runs it with sbatch in the shared folder, and prints its output.
job() {
    login "cd /nfs/shared; rm -f out; trap 'cat out >&2' ERR; client slurm sbatch --wait -o out --wrap ${1@Q} >&2; cat out"
}

# automounts COMMAND...: unmounts the autofs folder, and checks that COMMAND prints its name.
automounts() {
    on gpu3 sh -c '! grep -q " /nfs/auto/set " /proc/mounts || umount /nfs/auto/set'
    prints set "$@"
}

# The task may see the mount, or the read-only folder beneath.
keeps_later_mount_read_only() {
    local task
    on gpu3 sh -c 'rm -rf /nfs/local; mkdir -p -m 777 /nfs/local/later'
    task=$(submit -d -v /nfs/local:/d:ro sh -c 'until [ -e /d/go ]; do sleep 1; done; touch /d/later/new')
    await_process 'sh -c until . -e /d/go.*'
    trap 'on gpu3 umount /nfs/local/later' EXIT
    on gpu3 sh -ec 'mount -t tmpfs later /nfs/local/later; touch /nfs/local/go'
    says 1 'Read-only file system' login "client logs -f $task; client wait $task"
    prints '' on gpu3 ls /nfs/local/later
}

keeps_automount_read_only() {
    on gpu3 rm -f /export/set/new
    automounts submit -v /nfs/auto:/d:ro sh -c 'ls /d/set/ >&2; touch /d/set/new; echo set'
    on gpu3 test ! -e /export/set/new
}

# await_process PATTERN: prints the ID of the process on gpu3 that has this command line.
await_process() { on gpu3 timeout "$timeout" sh -c 'until pgrep --oldest -xf "$0"; do sleep 2; done' "$1"; }

part_sudo_autofs() {
    try "an autofs folder is mounted as a volume" automounts submit -v /nfs/auto/set:/d cat /d/name
    try "an autofs folder is mounted below a volume" automounts submit -v /nfs/auto:/d cat /d/set/name
    try "an autofs folder is mounted below a shared folder" automounts job 'cat /nfs/auto/set/name'
    try "an autofs folder below a read-only volume is not writable" keeps_automount_read_only
    try "a later mount below a read-only volume is not writable" keeps_later_mount_read_only
}

mount_shared() { on gpu3 sh -c 'systemctl -q unmask --runtime nfs-shared.mount; systemctl start nfs-shared.mount'; }

# The daemon starts without the mount, as after a boot while the server was down.
starts_without_mount() {
    on gpu3 sh -ec 'systemctl stop magpie; systemctl mask --runtime --now nfs-shared.mount
        [ ! -e /nfs/shared/name ]; systemctl start magpie
        until client nodes; do sleep 2; done'
    prints fine client run echo fine
}

waits_for_mount() {
    local task
    task=$(submit -d -v /nfs/shared:/d cat /d/name)
    # Run a later task, to show that this one was skipped.
    client run sleep 10
    task_has "$task" '.state == "queued"'
    mount_shared
    prints shared login "client logs -f $task"
    await "the cluster is healthy" client health
}

part_sudo_unmounted() {
    try "without a shared folder's mount, the node runs other tasks" starts_without_mount
    try "the missing mount is a problem in health" says 1 'gpu3.*(mount|shared)|(mount|shared).*gpu3' client health
    try "a task that needs the folder starts only when it is mounted" waits_for_mount
    mount_shared
}

part_sudo_names() {
    try "a user from NSS has their name in a task" prints lab submit -v /nfs/shared:/d id -un
    try "a user from NSS has their name in a job" prints 'lab lab' job 'echo $(id -un) $USER'
}

yields_to_session() {
    local process ticks
    client run -d taskset -c 0 sh -c 'while :; do : task; done'
    process=$(await_process 'sh -c while :; do : task; done')
    ticks=$(login "task=$process"'
        ticks() { awk "{ print \$14 + \$15 }" /proc/$1/stat; }
        before=$(ticks $task)
        taskset -c 0 sh -c "while :; do :; done" & trap "kill $!" EXIT
        sleep 10; echo $(ticks $!) $(($(ticks $task) - before))')
    echo "clock ticks of the session and of the task: $ticks"
    [ "${ticks% *}" -gt $((2 * ${ticks#* })) ]
}

part_sudo_session() { try "a login session gets over twice a task's share of a core" yields_to_session; }

# ---- rootless ------------------------------------------------------------------------------------

limits_cpu() {
    client run --cpus 0.2 python3 -c 'import time
used, end = time.process_time(), time.monotonic() + 10
while time.monotonic() < end: pass
share = (time.process_time() - used) / 10
assert share < 0.25, share'
}

limits_memory() {
    local task
    task=$(client run -d --memory 64M dd if=/dev/zero of=/dev/null bs=256M count=1)
    await_task "$task" '.state == "failed" and .out_of_memory'
}

reports_usage() {
    local task
    task=$(client run -d dd if=/dev/zero of=/dev/null bs=32M count=8)
    await_task "$task" '.state == "complete" and .usage.cpu_seconds > 0 and .usage.memory_peak > 32e6'
}

part_rootless_limits() {
    try "status lists the limits as enforced" says 0 'gpu3 +up .* cpu,memory,pids' cluster status
    try "--cpus is enforced" limits_cpu
    try "--memory is enforced, and out_of_memory reported" limits_memory
    try "--pids is enforced" says 2 'Cannot fork' client run --pids 16 sh -c 'for i in $(seq 32); do sleep 60 & done'
    try "a finished task has its usage" reports_usage
}

# outlives COMMAND...: a task keeps its process and attempt across COMMAND, which sees $task and $process.
outlives() {
    local task process name=survivor$RANDOM
    task=$(client run -d sh -c 'trap "echo ended; exit" USR1; echo begun; while :; do sleep 1; done' "$name")
    process=$(await_process "sh -c trap .* $name")
    await_task "$task" '.state == "running"'
    "$@"
    await_task "$task" '.state == "running" and .pause == null'
    # Wait until the node has a lease again.
    client run true
    prints "$process" await_process "sh -c trap .* $name"
    client kill --signal USR1 "$task"
    await_task "$task" '.state == "complete" and .attempt == 1'
    prints $'begun\nended' client logs "$task"
}

part_rootless_restart() {
    try "a task outlives a restart of the unit" outlives login 'systemctl --user restart magpie-gpu3'
    try "a task outlives up --set" outlives says 0 restart cluster up gpu3 --set "label=trial=$RANDOM"
}

pauses_in_outage() (
    trap 'network gpu3 up' EXIT
    network gpu3 down
    await_task "$task" '.pause != null or .state != "running"'
    task_has "$task" '.pause != null'
    # Wait longer than a lease.
    sleep 30
    says 0 '^frozen 1' on gpu3 sh -c 'cat "/sys/fs/cgroup$(cut -d: -f3 "/proc/$0/cgroup")/cgroup.events"' "$process"
)

part_rootless_outage() { try "a task is frozen through an outage, and goes on" outlives pauses_in_outage; }

starts_by_hand() {
    allow_time
    laptop sh -c 'tar -C venv/lib/*/site-packages/magpie_cluster.programs -c .' |
        on gpu3 sh -ec 'mkdir -p /opt/by-hand; tar -C /opt/by-hand --no-same-owner -x'
    trap 'on gpu3 rm -rf /opt/by-hand /var/tmp/magpie-1234500001 /export/home/lab/.local/share/magpie{,-hosts}' EXIT
    prints fine login 'PATH=/opt/by-hand:$PATH
        : >daemon.log
        timeout '"$timeout"' daemon start >daemon.log 2>&1 &
        trap "cat daemon.log >&2; kill $!; wait" EXIT
        until grep -q "^ready " daemon.log; do kill -0 $!; sleep 2; done
        client run echo fine
        [ -d /var/tmp/magpie-$UID ]'
}

part_by_hand() { try "daemon start picks a local folder, and the client finds it" starts_by_hand; }

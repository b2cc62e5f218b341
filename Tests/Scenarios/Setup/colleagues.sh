# shellcheck shell=bash
# The case of Scripts/lib/checks/cluster-test that follows Docs/Guides/Users.md. The founder, ops, has root nodes on gpu1
# and gpu2, and a rootless one on gpu3. Sourced, not run.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; Scripts/lib/lab.sh sets the variables.

# as USER WORD...: runs the client with that person's own settings.
as() { laptop env "XDG_CONFIG_HOME=/home/me/$1" client "${@:2}" </dev/null; }

# add_account USER UID HOST...
add_account() {
    local host
    for host in "${@:3}"; do on "$host" useradd --create-home --uid "$2" "$1"; done
}

is_in_state() { prints "$1" jq -r .state <(client status -o json "$2"); }

lists_nothing() { client "$@" -o json | jq --exit-status 'length == 0'; }

lets_people_in() {
    on gpu1 mkdir -m 1777 /srv/data
    on gpu2 mkdir -m 1777 /srv/data
    cluster up ops@gpu1 ops@gpu2 lab@gpu3 --set allow-volume=/srv/data --set retain=5s
    add_account alice 2001 gpu1
    add_account bob 2002 gpu1
    says 1 'cluster add-user|gpasswd' as bob cluster use bob@gpu1
    says 1 'no host has admitted bbo' cluster add-user bbo
    says 0 '^ops@gpu2: has no account bob.* --uid 2002 bob' cluster add-user bob
    said_times 1 '^lab@gpu3: its node is rootless'
    # As where accounts are made by hand.
    add_account alice 2002 gpu2
    add_account bob 2001 gpu2
    says 0 'bob has the UID 2001 on ops@gpu2, and 2002 on ops@gpu1' cluster add-user bob
    says 0 '^saved bob@gpu1, bob@gpu2 in ' as bob cluster use "$(grep -oP 'cluster use \K.*' <<<"$said")"
    said_times 1 'left out gpu3'
    cluster add-user alice
    as alice cluster use alice@gpu1
    prints hello as bob run echo hello
}

runs_as_nobody_else() {
    local task
    task=$(as alice run -d --constraint @node=gpu2 -v /srv/data:/data touch /data/hers)
    await "she is told" says 0 'UID 2001 belongs to bob' as alice why "$task"
    await_problem 'gpu2 runs no task as alice'
    is_in_state queued "$task"
    await "both have logged out" on gpu2 sh -c '! pgrep -u alice,bob'
    on gpu2 sh -ec 'usermod --uid 2009 bob; usermod --uid 2001 alice; usermod --uid 2002 bob'
    as alice wait "$task"
    prints alice on gpu2 stat -c %U /srv/data/hers
    await "all is well" client health
}

runs_the_queue() {
    local task
    says 1 'or a node admin' as bob limits set --default --timeout 3d
    says 0 '^\(default\) .* 3d$' client limits set --default --timeout 3d
    await "gpu1 has the limit" says 0 3d as bob limits
    says 125 'may run for 3d, not for 4d' as bob run --timeout 4d true
    task=$(as bob run -d sleep 600)
    client update "$task" --timeout 5d
    says 1 'belongs to bob' client logs "$task"
    client cancel "$task"
    client limits set bob --memory 200M
    says 137 "capped at its submitter's limit, 200M" as bob run --constraint @node=gpu1 python3 -c 'b"x" * (700 << 20)'
    as alice run --constraint @node=gpu1 python3 -c 'b"x" * (300 << 20)'
    says 0 'gpu3 cannot enforce your limit of memory' as bob run --constraint @node=gpu3 true
    client limits unset bob
}

# Kills the clients of three terminals, beside two older ones that must stay.
loses_clients() {
    laptop env XDG_CONFIG_HOME=/home/me/bob python3 - <<'END'
import json, os, pty, signal, subprocess

def start(*words):
    process, terminal = pty.fork()
    if process == 0:
        os.execvp(words[0], words)
    os.write(terminal, b"echo re''ady\n")
    seen = b""
    while b"ready" not in seen:
        seen += os.read(terminal, 4096)
    return process, terminal

def running():
    text = subprocess.check_output(["client", "list", "--mine", "--state", "running", "-o", "json"])
    return [task["id"] for task in json.loads(text)]

kept = [start("client", "run", "-it", "bash"), start("client", "slurm", "salloc", "sh")]
expected = running()
lost = [
    start("client", "run", "-it", "bash"), start("client", "slurm", "srun", "--pty", "bash"),
    start("client", "slurm", "salloc", "sh"),
]
deserted = set(running()) - set(expected)
assert len(deserted) == 3, deserted
for process, _ in lost:
    os.kill(process, signal.SIGKILL)
for task in deserted:
    subprocess.run(["client", "wait", task], check=False)
assert running() == expected
for process, terminal in kept:
    os.write(terminal, b"exit\n")
    assert os.waitpid(process, 0)[1] == 0
END
}

outlives_his_host() {
    power_off gpu1
    await "bob goes on" prints hello as bob run echo hello
    says 0 'gpu1 sent no daily totals' as bob usage
    power_on gpu1
    cluster up
    await "all is well" client health
}

admits_after_reinstall() {
    on gpu2 groupdel magpie
    power_off gpu2
    rm -r "$lab"/gpu2/{var/lib/magpie,opt/magpie,etc/default/magpie}
    rm -f "$lab"/gpu2/etc/systemd/system/{,*/}magpie.service
    power_on gpu2
    says 0 'gpu2: admits bob, as the other hosts do' cluster up
    prints hello as bob -N ssh://bob@gpu2 run echo hello
    add_account carol 2003 gpu1 gpu2
    cluster add-user carol
    as carol cluster use carol@gpu2
    prints hello as carol run echo hello
}

sees_off_a_leaver() {
    local task
    as bob schedule add nightly --cron @daily true
    task=$(as bob run -d sleep 600)
    laptop sh -c 'mkdir -p scans; echo 1 >scans/a'
    as bob data put scans scans
    on gpu1 /opt/magpie/current/daemon api-token --role user --name bob >/dev/null
    says 1 'no host knows' cluster remove-user bbo
    laptop ssh -n bob@gpu2 'sleep 600 >/dev/null 2>&1 &'
    says 1 '^FAILED ops@gpu2: bob is still logged in' cluster remove-user bob
    said_times 4 'schedules: nightly$|canceled the tasks|data sets.*: scans$|revoked the API tokens'
    paste_on gpu2
    await "he is out" says 0 '^bob has no access, tasks or schedules now' cluster remove-user bob
    await "the schedule is gone" lists_nothing schedule list
    await "his task has ended" lists_nothing list --state running
    says 125 'group magpie' as bob run true
    prints hello as alice run echo hello
}

reports_removed_tasks() {
    await "the tasks are removed" lists_nothing list --all --submitter alice
    client usage --since 30d -o json | jq --exit-status '.submitters[] | select(.submitter == "alice") | .tasks.complete >= 2'
    says 0 'gpu2 left the cluster with the daily totals' client usage --since 30d
}

case_colleagues() {
    check "add-user and use let people in, and name what is amiss" lets_people_in
    check "a task waits while its UID is someone else's" runs_as_nobody_else
    check "the founder sets limits and cancels, and reads no logs" runs_the_queue
    check "terminals and allocations end once their clients are killed" loses_clients
    check "a colleague goes on when his first host dies" outlives_his_host
    check "a reinstalled host admits the same people, and one joins late" admits_after_reinstall
    check "remove-user stops a leaver's work, and lists what stays" sees_off_a_leaver
    check "usage has the tasks that are no longer kept" reports_removed_tasks
    check "down leaves nothing" deletes_all
}

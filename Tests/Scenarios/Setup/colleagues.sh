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

add_user() { cluster add-user "$@" --trust-rootless; }

is_in_state() { prints "$1" jq -r .state <(client status -o json "$2"); }

lists_nothing() { client "$@" -o json | jq --exit-status 'length == 0'; }

lets_people_in() {
    on gpu1 mkdir -m 1777 /srv/data
    on gpu2 mkdir -m 1777 /srv/data
    cluster up ops@gpu1 ops@gpu2 lab@gpu3 --set allow-volume=/srv/data --set retain=5s
    add_account alice 2001 gpu1
    add_account bob 2002 gpu1
    says 1 'cluster add-user|gpasswd' as bob cluster use bob@gpu1
    says 1 'no host has admitted bbo' add_user bbo
    says 0 '^ops@gpu2: has no account bob.* --uid 2002 bob' add_user bob
    said_times 2 '^lab@gpu3: its node is rootless|lab .rootless node on lab@gpu3. can act as an admin'
    # As where accounts are made by hand.
    add_account alice 2002 gpu2
    add_account bob 2001 gpu2
    says 0 'bob has the UID 2001 on ops@gpu2, and 2002 on ops@gpu1' add_user bob
    says 0 '^saved bob@gpu1, bob@gpu2 in ' as bob cluster use "$(grep -oP 'cluster use \K.*' <<<"$said")"
    said_times 1 'left out gpu3'
    add_user alice
    as alice cluster use alice@gpu1
    prints hello as bob run echo hello
}

# Follows each cure of the refusal.
guards_against_rootless() {
    says 1 'refused, since lab .* such as bob; run ' cluster add-user bob
    laptop sh -c "$(grep -oP "run '\K[^']*" <<<"$said")" </dev/null
    says 0 '^ops@gpu1: admits bob' cluster add-user bob
    says 1 'such as alice, bob; leave out lab@gpu3, or accept that with --trust-rootless' cluster up lab@gpu3
    prints '' daemons gpu3
    says 0 'lab@gpu3. can act as an admin' cluster up lab@gpu3 --trust-rootless
    says 0 . cluster up
    never_said 'act as an admin'
}

takes_one_person() {
    says 1 'took alice for a host' add_user bob alice
    never_said 'spelling|create the account'
    says 0 'admits alice' laptop sh -c "$(grep -oP 'several people, run: \K.*' <<<"$said")" </dev/null
    said_times 4 '^ops@gpu[12]: admits (alice|bob) '
    says 1 'run: client cluster remove-user ann ops@gpu1; client cluster remove-user chen ops@gpu1$' \
        cluster remove-user ann chen ops@gpu1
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
    await "gpu1 counts as dead" says 0 '^gpu1 .*dead' as bob nodes
    add_account erin 2005 gpu2
    says 1 'erin may still enter through gpu1' cluster remove-user erin ops@gpu2 lab@gpu3
    says 1 '^FAILED ops@gpu1' cluster remove-user erin ops@gpu1 ops@gpu2
    never_said 'one person'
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
    add_user carol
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
    says 0 'gpu2, gpu3 left the cluster with the daily totals' client usage --since 30d
}

sees_off_a_primary_member() {
    on gpu1 useradd --uid 2004 --gid magpie dan
    says 1 "^FAILED ops@gpu1: 'magpie' is the primary group of dan" cluster remove-user dan
    paste_on gpu1
    says 0 '^dan has no access' cluster remove-user dan
}

as_ada() { on gpu2 setpriv --reuid ada --regid "$(on gpu2 id -g ada)" --init-groups "$@" </dev/null; }

# Ada has more groups than a task's account can record, and the node's group has the highest GID.
follows_a_directory() {
    local offer client=/opt/magpie/current/client
    on gpu2 sh -ec 'cd /var/lib/extrausers; echo ada:x:70001:70001::/srv:/bin/sh >passwd
        for id in $(seq 70001 70250); do echo "course$id:x:$id:ada"; done >group
        echo "domain users:x:80513:ada" >>group
        sed -Ei "s/^(passwd|group):.*/& extrausers/" /etc/nsswitch.conf'
    cluster up ops@gpu2 --set 'user-group=domain users' --trust-rootless
    says 0 '^ops@gpu2: admits ada' add_user ada
    says 1 '^FAILED ops@gpu2: .* add carol to it in the directory service .extrausers' add_user carol ops@gpu2
    never_said 'spelling|create the account'

    on gpu2 /opt/magpie/current/daemon api-token --role user --name ada >/dev/null
    says 1 "^FAILED ops@gpu2: ada is still in the group 'domain users'; .*extrausers" cluster remove-user ada
    said_times 1 'revoked the API tokens of ada'
    never_said 'has no access'
    offer=$(grep -o 'client cluster up .*user-group.*' <<<"$said")
    prints hello as_ada "$client" run echo hello

    on gpu2 sh -ec 'cd /var/lib/extrausers; sed -i "/^domain/s/ada$//" group; sed -i s/70001::/80513::/ passwd'
    says 1 "'domain users' is the primary group of ada; change that in the directory" cluster remove-user ada
    on gpu2 setpriv --reuid ada --regid 80513 --clear-groups setsid -f sleep 600 </dev/null >/dev/null 2>&1
    on gpu2 sed -i s/80513::/70001::/ /var/lib/extrausers/passwd
    says 1 'ada is still logged in' cluster remove-user ada
    on gpu2 sh -ec 'cd /var/lib/extrausers; mv passwd passwd.kept'
    says 1 'UID 70001 has no account, but is still logged in' cluster remove-user ada
    paste_on gpu2
    on gpu2 sh -ec 'cd /var/lib/extrausers; mv passwd.kept passwd'
    await "she is out" says 0 '^ada has no access' cluster remove-user ada
    says 125 'group domain users' as_ada "$client" run true

    laptop sh -c "$offer" </dev/null
    says 0 '^ops@gpu2: admits carol' add_user carol
}

# answering ANSWER WORD...: runs `client cluster` on a terminal.
answering() { laptop script -qec "client cluster ${*:2}" /dev/null <<<"$1"; }

warns_before_down() {
    local train once fit host
    train=$(as alice run -d --name train --cpus 0.1 --constraint @node=gpu2 sleep 3600)
    once=$(as alice run -d --name once --cpus 0.1 --constraint @node=gpu1 --restart never sleep 3600)
    fit=$(as carol run -d --name fit --retain 1h --download model touch model)
    as carol run -d --name later --constraint absent=yes true
    as carol schedule add weekly --cron @yearly true
    as carol wait "$fit"
    for host in ops@gpu1 ops@gpu2; do
        await "train runs" runs_on "$host" "$train"
        await "once runs" runs_on "$host" "$once"
    done
    await "the results are known" says 0 fit client list --unfetched --all
    await "the schedule is known" says 0 weekly client schedule list

    says 1 '^  carol: 1 queued task .later.; 1 task with unfetched results .fit.; 1 schedule .weekly.' answering n down
    said_times 1 '^  alice: 1 running task .train.; 1 running task that may not run again .once.'
    said_times 2 '^Stop the nodes on |nothing was changed'
    never_said 'data set'
    says 1 '^all of it is deleted' answering n down --delete-data
    said_times 2 '^  bob: 1 data set .scans.|y/N'
    says 1 '^  alice: 1 running task .train.' answering n down ops@gpu2
    never_said 'carol|once'
    is_in_state running "$train"

    says 0 '^lab@gpu3: stopped' answering n down lab@gpu3
    never_said 'affects|y/N'
    says 0 '^  alice: 1 running task .train.' answering n down --yes ops@gpu2
    says 0 '^  carol: .*unfetched results' cluster down
    said_times 3 ': stopped; '
    says 0 'cannot list whose work this affects: no daemon answers' answering y down --delete-data ops@gpu1
    said_times 2 'y/N|^ops@gpu1: deleted'
}

case_colleagues() {
    check "add-user and use let people in, and name what is amiss" lets_people_in
    check "users and rootless nodes mix only on request" guards_against_rootless
    check "a second person is not blamed on the first" takes_one_person
    check "a task waits while its UID is someone else's" runs_as_nobody_else
    check "the founder sets limits and cancels, and reads no logs" runs_the_queue
    check "terminals and allocations end once their clients are killed" loses_clients
    check "a colleague goes on when his first host dies" outlives_his_host
    check "a reinstalled host admits the same people, and one joins late" admits_after_reinstall
    check "remove-user stops a leaver's work, and lists what stays" sees_off_a_leaver
    check "usage has the tasks that are no longer kept" reports_removed_tasks
    check "remove-user names a primary group, with a cure that works" sees_off_a_primary_member
    check "add-user and remove-user agree with the daemon about a directory's group" follows_a_directory
    check "down lists whose work it affects, and asks on a terminal" warns_before_down
    check "down leaves nothing" deletes_all
}

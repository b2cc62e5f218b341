# shellcheck shell=bash
# The cases of Scripts/lib/checks/cluster-test that CI runs, and what all cases share. Sourced, not run.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; Scripts/lib/lab.sh sets the variables.

three=(gpu1 gpu2 gpu3)

client() { laptop client "$@" </dev/null; }

cluster() {
    [ "$1" != down ] || save_logs
    laptop client cluster "$@" --sudo-password-stdin <<<"$sudo_password"
}

# Copies the daemons' logs into $lab, where `down` does not delete them. The inode tells a host's nodes apart.
save_logs() {
    local log
    for log in "$lab"/{gpu*/opt,system/home/lab/.local/lib}/magpie/hosts/*/daemon.log; do
        [ ! -e "$log" ] || cp "$log" "$lab/daemon-$(basename "${log%/*}")-$(stat -c %i "$log").log"
    done
}

# says CODE PATTERN COMMAND...: COMMAND exits with CODE, and a line of its output, $said, matches.
says() {
    local status=0
    said=$("${@:3}" 2>&1) || status=$?
    printf '+ %s\n%s\n' "${*:3}" "$said"
    [ "$status" -eq "$1" ] || fail "exit code $status instead of $1"
    grep -qE -- "$2" <<<"$said" || fail "no line matches $2"
}

# said_times COUNT PATTERN
said_times() { prints "$1" grep -cE -- "$2" <<<"$said"; }

never_said() { ! grep -E -- "$1" <<<"$said" || fail "a line matches $1"; }

# processes PATTERN HOST...: prints the IDs of those processes in the lab.
processes() {
    local host
    for host in "${@:2}"; do pgrep --ns "$(init_of "$host")" --nslist pid --full "$1" || true; done
}

daemons() { processes '/daemon (start|join)' "$@"; }

# has_members COUNT: the member list has exactly COUNT nodes, all alive.
has_members() {
    client nodes -o json | jq --exit-status "length == $1 and all(.state == \"alive\")"
}

node_ids() { client nodes -o json | jq -c 'map(.id) | sort'; }

# Lists everything that Magpie has left on the hosts.
traces() {
    find "$lab"/gpu?/{etc,opt,var,root,home} "$lab/laptop/home/me/.config/magpie/nodes" \
        \( -name '*magpie*' -o -name nodes \) -prune -print 2>/dev/null || true
    find "$lab"/gpu?/{usr/local/bin,home} -lname '*magpie*'
    grep -rs magpie "$lab"/gpu?/{etc/group,var/spool} || true
    processes '/magpie/|conmon' "${three[@]}"
}

deletes_all() {
    says 0 deleted cluster down --delete-data
    prints '' traces
}

runs_project() {
    laptop sh -ec 'rm -rf project; mkdir project; cd project; echo 21 >input
        echo "open(\"model\", \"w\").write(str(2 * int(open(\"input\").read())))" >train.py
        client run --here python train.py' </dev/null
    prints 42 laptop cat project/model
}

# Types the tutorial's lines, and compares all output with the page.
follows_tutorial() {
    local steps shown
    steps=$(sed -n '/^```console$/,/^```$/{/^```/!p}' "$root/Docs/Tutorial.md")
    shown=$(laptop bash -ec "$(sed -n 's/^[$>] //p' <<<"$steps")" </dev/null)
    # shellcheck disable=SC2053 # The page is a pattern.
    [[ $(tr -s ' ' <<<"$shown") == $(grep -v '^[$>] ' <<<"$steps" | tr -s ' ' | sed 's/…/*/g') ]] ||
        fail "the tutorial shows something else than: $shown"
}

installation() {
    daemons "${three[@]}"
    find "$lab"/gpu?/{opt,etc} "$lab/system/home/lab" -name share -prune -o ! -type d ! -name '*.log' \
        -printf '%p %i %C@\n'
}

changes_nothing() {
    local before
    before=$(installation)
    says 0 . cluster up "$@"
    said_times 3 'no change$'
    diff <(echo "$before") <(installation)
}

# start_tasks CLIENT...: starts a task on each node, which notes each of its starts in /srv there.
start_tasks() {
    local host
    tasks=()
    for host in "${three[@]}"; do
        on "$host" sh -c 'rm -f /srv/starts /srv/end; chmod 777 /srv'
        tasks+=("$("$@" run -d --constraint "@node=$host" -v /srv:/srv \
            timeout 3600 sh -c 'echo once >>/srv/starts; until [ -e /srv/end ]; do sleep 1; done')")
    done
    for host in "${three[@]}"; do await "a task runs on $host" test -s "$lab/$host/srv/starts"; done
}

end_tasks() {
    local host
    for host in "${three[@]}"; do on "$host" touch /srv/end; done
    client wait "${tasks[@]}"
}

tasks_ran_once() {
    local host
    end_tasks
    for host in "${three[@]}"; do prints once on "$host" cat /srv/starts; done
}

# ---- root ----------------------------------------------------------------------------------------

refuses_bad_file() {
    printf 'hosts = ["gpu1"]\r\n[options]\r\ncpus = "many"\r\n' | laptop tee bad.toml
    says 1 'bad.toml, line 3: --cpus many' cluster up -f bad.toml
    says 64 'expected \[USER@\]HOST' cluster up 'gpu1;touch x'
    says 1 'Host key verification failed' cluster up root@10.54.0.1
    prints '' traces
}

bootstraps_as_root() {
    laptop tee cluster.toml <<'END'
hosts = ["ops@gpu1", "root@gpu2", "pat@gpu3"]
[options]
allow-volume = ["/srv"]
cpus = 2
[host.gpu3]
cpus = 1.5
END
    says 0 '^pat@gpu3 +up .* root +1.5 +0 +cpu,memory' cluster up -f cluster.toml
    has_members 3
    says 1 '^$' grep -rIsF -e mgp1- -e "$sudo_password" - "$lab"/gpu?/{var/log,etc/default,opt/magpie/hosts} <<<"$said"
    says 0 gpu2 laptop ssh -n pat@gpu3 client nodes
}

# follows_remedy NODE FOLDER: the task also needs /srv, which the node must go on allowing.
follows_remedy() {
    local task line
    task=$(client run -d --constraint "@node=$1" -v /srv:/srv -v "$2:/more" true)
    says 0 "client cluster up $1 " client why "$task"
    line=$(grep -o "client cluster up $1 [^)]*" <<<"$said")
    laptop sh -c "$line" </dev/null
    client wait "$task"
}

follows_remedies() {
    follows_remedy gpu1 /mnt
    cluster up root@gpu2 --set name=second
    await "the name is known" laptop sh -c 'client nodes | grep second'
    follows_remedy second /media
    cluster up second --set name=
    says 64 'takes one value' cluster up --set cpus+=1
}

# paste_up: runs the `client cluster up` line in $said.
paste_up() {
    laptop sh -c "$(grep -m1 -o 'client cluster up [^)]*' <<<"$said") --sudo-password-stdin" <<<"$sudo_password"
}

follows_refusals() {
    says 1 'start it with --allow-notify' client notify set http://127.0.0.1:1/hook
    paste_up
    says 1 'or use https://ntfy.sh/, .*, http://127.0.0.1:1/$' client notify set http://127.0.0.1:2/hook
    on gpu1 sh -ec 'mkdir /var/scratch; ln -s /var/scratch /srv/link'
    says 125 'with --allow-volume /var/scratch' client run --constraint @node=gpu1 -v /srv/link:/more true
    paste_up
    client run --constraint @node=gpu1 -v /srv/link:/more -v /srv:/srv true
}

changes_under_tasks() {
    local others
    start_tasks client
    others=$(daemons gpu2 gpu3)
    # The port is sshd's.
    says 1 'FAILED ops@gpu1: .*0:22.*runs with its former options again' cluster up --set api=0.0.0.0:22
    prints "$others" daemons gpu2 gpu3
    says 0 . cluster up --build build1
    said_times 3 'restart; upgrade from [^;]*$'
    said_times 3 " up +$(laptop sed -E 's/ [0-9]+ (.{12}).*/-\1/' build1/BUILD) "
    tasks_ran_once
    says 1 'newer than this client' cluster up
}

# mark_old HOST...: makes the nodes there pass for those of a release long ago, which `up` learns from this file.
mark_old() {
    local host
    for host; do on "$host" sh -c 'echo 0.4.0 >/var/lib/magpie/node.build'; done
}

stops_all_first() {
    local before ids
    start_tasks client
    mark_old gpu2
    before=$(daemons "${three[@]}") ids=$(node_ids)
    says 1 "root@gpu2 has the build 0.4.0.*'client cluster up' first" cluster down
    mark_old gpu1 gpu3
    says 1 'cannot upgrade root@gpu2, pat@gpu3; name all hosts' cluster up --build build1 --yes ops@gpu1
    says 1 'no node was changed; .* add --yes' cluster up --build build1
    said_times 4 'stop; start; upgrade from 0.4.0|^running tasks \(3\)'
    prints "$before" daemons "${three[@]}"
    says 0 . cluster up --build build1 --yes
    prints 'stopping stopping stopping starting starting starting' xargs < <(grep -oP ': \K(stopping|starting)$' <<<"$said")
    prints "$ids" node_ids
    tasks_ran_once
}

deletes_but_volumes() {
    deletes_all
    prints once on gpu1 cat /srv/starts
}

case_root() {
    check "a bad file, host name or host key touches no host" refuses_bad_file
    check "up makes a cluster of three, as root and through sudo" bootstraps_as_root
    check "--here runs a project from the laptop" runs_project
    check "a second run changes nothing" changes_nothing -f cluster.toml
    check "a remedy works as it is printed, whatever the login and the name" follows_remedies
    check "so does a refusal's, and the option keeps its values or its default" follows_refusals
    check "bad options are rolled back and a new build comes in, and no task runs twice" changes_under_tasks
    check "nodes of an old release all stop first, after a question, and their tasks go on" stops_all_first
    check "down --delete-data leaves only the volumes" deletes_but_volumes
}

# ---- rootless ------------------------------------------------------------------------------------

bootstraps_rootless() {
    says 0 'limits are not enforced' cluster up "${three[@]}"
    said_times 3 ' up .* rootless '
    said_times 1 copying
    has_members 3
    prints gpu2 jq -r .node <(laptop ssh -n gpu2 .local/bin/client health -o json)
    prints gpu2 jq -r .node <(laptop ssh -n gpu2 .local/bin/magpie health -o json)
}

calls_python() {
    cp -r "$cloudpickle" "$lab"/laptop/home/me/venv/lib/*/site-packages/
    prints 8 laptop sh -c 'cd project; python -c "import magpie; print(magpie.Executor().submit(pow, 2, 3).result(600))"'
}

returns_with_data() {
    local before
    before=$(node_ids)
    says 0 'its data stays' cluster down
    prints '' daemons "${three[@]}"
    says 1 'gpu2 +stopped' cluster status
    cluster up
    prints "$before" node_ids
    says 0 train.py client list --all
}

runs_on() { client -N "ssh://$1" status -o json "$2" | jq --exit-status '.state == "running"'; }

spares_other_hosts() {
    local task
    task=$(client run -d --restart never --constraint @node=gpu3 sleep infinity)
    await "the task runs" runs_on gpu3 "$task"
    says 1 "may not run again .$task" cluster down --delete-data gpu3
    says 0 'gpu3: leaving' cluster down --delete-data --force gpu3
    said_times 2 "are lost: $task|goes on with gpu1, gpu2"
    prints $'gpu1\ngpu2' ls "$lab/system/home/lab/.local/share/magpie-hosts"
    prints fine client run echo fine
    deletes_all
}

# The README's hosts: two with sudo, and one without.
bootstraps_mixed() {
    says 0 "^lab@gpu3: limits: .*not enforced" cluster up ops@gpu1 ops@gpu2 lab@gpu3
    never_said 'differ in|: (users|outages|disk limits|--userns|images|outbound network): '
    said_times 1 "run 'daemon doctor' there"
    says 0 'warning +--userns' laptop ssh -n gpu3 .local/bin/daemon doctor
    cluster up ops@gpu2 --set user-group=ops
    says 0 'differ in --user-group' client health
    paste_up
    await "the groups agree" laptop sh -c '! client health | grep user-group'
}

refuses_users_beside_rootless() {
    says 1 'refused, since lab .rootless node on lab@gpu3. can act as an admin' cluster add-user pat
    says 1 'lab@gpu3. can act as an admin' cluster add-user pat ops@gpu1
    on gpu1 sh -c '! id pat | grep -E "magpie|ops"'
    says 1 'such as the group staff; .*--trust-rootless' cluster up ops@gpu1 --set user-group=staff
}

in_mixed() { laptop env --chdir=mixed "$@" </dev/null; }

warns_of_void_limits() {
    laptop mkdir mixed
    in_mixed client init
    says 0 '^magpie: gpu3 cannot enforce --memory, .*magpie.toml$' \
        in_mixed client run --without-env --constraint @node=gpu3 --memory 100M --array 1-3 true
    said_times 1 enforce
    says 0 fine in_mixed client run --without-env --constraint @node=gpu3 echo fine
    never_said enforce
    says 0 fine in_mixed client run --without-env --constraint @node=gpu1 --memory 100M echo fine
    never_said enforce
    in_mixed client slurm sbatch --wait -w gpu3 --mem 100M -o job.out --wrap true
    says 0 '^slurmstepd: warning: gpu3 cannot enforce --mem, .*--exclude=gpu3$' in_mixed cat job.out
    deletes_all
}

case_rootless() {
    check "up makes a rootless cluster of three with one home folder" bootstraps_rootless
    check "--here runs a project on it" runs_project
    check "the tutorial works as printed" follows_tutorial
    check "an executor needs no option there" calls_python
    check "a second run changes nothing" changes_nothing
    check "down keeps the data, and up brings the nodes back" returns_with_data
    check "deleting one host spares the others, and the last leaves nothing" spares_other_hosts
    check "up of root and rootless hosts advises only what is due, and what works" bootstraps_mixed
    check "no user gets in unasked beside a rootless node" refuses_users_beside_rootless
    check "a limit that the rootless node cannot enforce is reported" warns_of_void_limits
}

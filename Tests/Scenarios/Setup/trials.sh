# shellcheck shell=bash
# The slow cases of Scripts/lib/checks/cluster-test. Sourced, not run.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; other files set the variables.

roots=(root@gpu{1,2,3})

has_systemd() { [[ $packages == *systemd* ]]; }

# ---- faults --------------------------------------------------------------------------------------

skips_bad_hosts() {
    power_off gpu3
    says 1 'no new cluster is started while root@gpu3 may hold one' cluster up "${roots[@]}"
    prints '' daemons gpu1 gpu2
    power_on gpu3
    on gpu2 mount -t tmpfs -o size=20M full /opt
    # Fake an old glibc by replacing only the version that the host reports.
    install <(printf '#!/bin/sh\necho glibc 2.31\n') "$lab/gpu3/usr/local/bin/getconf"
    says 1 'root@gpu1 +up' cluster up "${roots[@]}"
    said_times 2 'FAILED root@gpu2: the disk /opt is full|FAILED root@gpu3: its system is too old'
    on gpu2 umount /opt
    rm "$lab/gpu3/usr/local/bin/getconf"
}

bootstraps_no_second() {
    power_off gpu1
    says 1 'root@gpu1 of your saved cluster cannot be asked' cluster up root@gpu2
    power_on gpu1
    cluster up --set allow-volume=/srv --set label=a=b
    says 0 'joining through root@gpu1' cluster up root@gpu2 root@gpu3
    said_times 2 'join;.* allow-volume=/srv; user-group'
    has_members 3
}

goes_on_without_one() {
    power_off gpu1
    says 1 'FAILED root@gpu1: ssh' cluster up --set cpus=1
    said_times 2 ' up .* root +1 '
    power_on gpu1
    says 0 'root@gpu1 +root +(re)?start; cpus=1' cluster up --set cpus=1
    said_times 2 'no change'
}

rolls_back_unhealthy() {
    says 1 'unhealthy.*runs with its former options again' cluster up --set bind=127.0.0.1:7946
    said_times 1 restarting
    changes_nothing
}

leaves_and_returns() {
    says 0 leaving cluster down root@gpu2
    cluster up
    has_members 3
    says 1 'sudo needs the right password' laptop client cluster status pat@gpu1 --sudo-password-stdin <<<wrong
    says 1 'are the same host' cluster up root@gpu1 ops@gpu1
}

guards_shared_home() {
    local daemon=by-hand/daemon
    says 0 'start a new cluster' cluster up --dry-run gpu1 gpu2 root@gpu3
    prints '' traces
    laptop sh -c 'tar -chf - -C venv/lib/*/site-packages/magpie_cluster.programs . |
        ssh gpu1 "mkdir by-hand && tar -xf - -C by-hand"'
    laptop ssh -n gpu1 "setsid -f $daemon start --cpus 1.25 >by-hand.log 2>&1"
    await "the daemon is ready" grep ^ready "$lab/system/home/lab/by-hand.log"
    says 1 'holds the node of the host gpu1' laptop ssh -n gpu2 "$daemon start"
    says 1 'gpu2 sees the node of gpu1' cluster up gpu2
    says 0 'gpu1 +up .* 1.25 ' cluster up gpu2 gpu1
    has_members 2
    laptop ssh -n gpu1 rm -r by-hand
    deletes_all
}

becomes_root() {
    cluster up gpu1 gpu2
    laptop rm .config/magpie/nodes
    says 0 'it also has gpu1' cluster up gpu2
    says 0 . cluster up gpu1
    says 1 'has your rootless node' cluster up root@gpu1
    prints $'ssh://gpu2\nssh://gpu1' laptop cat .config/magpie/nodes
    cluster down --delete-data gpu1
    says 0 'root@gpu1 +up .* root ' cluster up root@gpu1
    client nodes drain gpu1
    says 0 'root@gpu1: drained' cluster status
    says 1 'sees the node of gpu2' laptop env XDG_CONFIG_HOME=/tmp/other client cluster up gpu3
    deletes_all
}

uses_older_login() {
    laptop sh -ec 'echo "  ControlPath ~/.ssh/%C" >>.ssh/config; ssh -MNf ops@gpu1 >/dev/null 2>&1'
    cluster up ops@gpu1 --set allow-volume=/srv
    on gpu1 chmod 777 /srv
    says 1 'Permission denied' laptop ssh -n ops@gpu1 client nodes
    client run -v /srv:/srv touch /srv/made
    prints ops:ops on gpu1 stat -c %U:%G /srv/made
    laptop ssh -O exit ops@gpu1
    deletes_all
}

replaces_lost_host() {
    cluster up "${roots[@]}"
    client -N ssh://root@gpu2 nodes evict gpu1
    await "gpu1 has heard" on gpu1 sh -c '/usr/local/bin/client nodes | grep evicted'
    says 0 'no longer a member.*using' client run true
    says 1 'root@gpu1: it was evicted' cluster status
    power_off gpu1
    says 1 'no longer in the saved list' cluster down --delete-data --force root@gpu1
    cluster status
    power_on gpu1
    cluster down --delete-data root@gpu1
    cluster up root@gpu1
    deletes_all
}

names_confusions() {
    on gpu2 hostname gpu1
    says 1 'have the same host name and home folder' cluster up gpu1 gpu2
    laptop sh -c 'setsid -f daemon start --no-tasks --bind 127.0.0.1:7946 >own.log 2>&1'
    await "the laptop's daemon is ready" laptop grep ^ready own.log
    says 0 'each node is called gpu1' cluster up root@gpu1 root@gpu2
    said_times 1 "commands go to this machine's daemon"
    kill "$(daemons laptop)"
    says 1 'nothing was changed' laptop script -qec 'client cluster down --delete-data' /dev/null <<<n
    deletes_all
    on gpu2 hostname gpu2
}

case_faults() {
    check "hosts that are down, full or too old are named" skips_bad_hosts
    check "an outage makes no second cluster, and the next run completes" bootstraps_no_second
    check "a host that is down does not stop the others" goes_on_without_one
    check "an unhealthy host ends the rollout, and gets its options back" rolls_back_unhealthy
    check "a host leaves and returns" leaves_and_returns
    check "down leaves nothing" deletes_all
    check "a node that was started by hand in a shared home stays its host's" guards_shared_home
    check "root's node replaces a rootless one, and no member goes unmentioned" becomes_root
    check "a master connection from before the group reaches the node" uses_older_login
    check "the client passes an evicted node by, and its host can be replaced" replaces_lost_host
    check "twin host names, and a daemon that hides the cluster, are named" names_confusions
}

# ---- kills ---------------------------------------------------------------------------------------

# kill_at PATTERN client|all ARGUMENT...: kills `client cluster`, or the agents too, soon after it prints PATTERN.
kill_at() {
    local host killers=() mark=/home/lab/signals/killed
    on laptop install -d -o me "${mark%/*}"
    laptop rm -f "$mark"
    for host in "${three[@]}"; do
        [ "$2" = all ] || break
        on "$host" sh -c 'until [ -e "$0" ]; do sleep 0.05; done
            kill -KILL $(pgrep --full "daemon host [a]gent") || true' "$mark" &
        killers+=($!)
    done
    prints 137 laptop bash -c '(echo $BASHPID; exec client cluster "${@:2}" 2>&1) |
        { read -r client; grep -q "$1" && sleep 0.03 && kill -KILL "$client"; }
        echo "${PIPESTATUS[0]}"; touch "$0"' "$mark" "$1" "${@:3}" </dev/null
    [ "$2" != all ] || wait "${killers[@]}"
}

completes_bootstrap() {
    kill_at "$1" "$2" up "${roots[@]}"
    cluster up "${roots[@]}"
    has_members 3
    prints fine client run echo fine
    kill_at stopping "$2" down --delete-data
    cluster down --delete-data
    prints '' traces
}

completes_upgrade() {
    local step=1 host victims
    cluster up "${roots[@]}" --set allow-volume=/srv
    start_tasks client
    for victims in client all; do
        for host in "${three[@]}"; do
            later_build $((++step))
            kill_at "$host: restarting" "$victims" up --build "build$step" --set "cpus=$step"
            says 0 . cluster up --build "build$step" --set "cpus=$step"
            said_times 3 " up .*-$step.* root +$step "
        done
    done
    tasks_ran_once
    # Two builds remain: the one that the tasks use, and the node's current one.
    prints 2 on gpu1 sh -c 'ls /opt/magpie/builds | wc -l'
    deletes_all
}

case_kills() {
    local step
    for step in copying:client 'starting a new:'{client,all} joining:{client,all}; do
        check "killed at '${step%:*}' (${step#*:}), the next run completes" completes_bootstrap "${step%:*}" "${step#*:}"
    done
    check "killed at each restart of an upgrade, no task runs twice" completes_upgrade
}

# ---- releases ------------------------------------------------------------------------------------

completes_stop_of_all() {
    cluster up "${roots[@]}" --set allow-volume=/srv
    start_tasks client
    mark_old "${three[@]}"
    says 1 'Stop and upgrade these nodes' answering n up
    kill_at stopping client up --yes
    says 0 . cluster up --yes
    said_times 3 ' up .* root '
    tasks_ran_once
}

upgrades_without_one() {
    local others
    mark_old "${three[@]}"
    on gpu3 mv /etc/ssh/lab_keys /etc/ssh/kept_keys
    says 1 'cannot upgrade gpu3; .*root@gpu3: ' cluster up --yes
    on gpu3 mv /etc/ssh/kept_keys /etc/ssh/lab_keys
    network gpu3 down
    await "gpu3 counts as dead" says 0 '^gpu3 .*dead' client -N ssh://root@gpu1 nodes
    await "on gpu2 too" says 0 '^gpu3 .*dead' client -N ssh://root@gpu2 nodes
    says 1 '^FAILED root@gpu3' answering y up
    said_times 2 ' up .* root '
    prints fine client run echo fine
    others=$(daemons gpu1 gpu2)
    network gpu3 up
    says 0 '^root@gpu3 +root +stop; start' cluster up --yes
    prints "$others" daemons gpu1 gpu2
    has_members 3
    deletes_all
}

case_releases() {
    check "killed while old nodes stop, the next run completes, and no task runs twice" completes_stop_of_all
    check "an old host that is out of reach blocks the upgrade only while its node is alive" upgrades_without_one
}

# ---- older ---------------------------------------------------------------------------------------

# pack_older ARGUMENT...: packs the programs of the release before the last, with its own script.
pack_older() {
    mkdir -p "$lab/release"
    git -C "$root" archive "${release_commits[$older]}" | tar -x -C "$lab/release"
    "$lab/release/Scripts/package" --from "$old" "$@"
}

old_client() { laptop older/magpie/client "$@" </dev/null; }

sets_up_older() {
    pack_older --fast --only folder --glibc "$(getconf GNU_LIBC_VERSION | cut -d ' ' -f 2)" --into "$lab/laptop/home/me/older"
    old_client cluster up "${roots[@]}" --set allow-volume=/srv
    old_client run -d --name ended --download result sh -c 'echo 42 | tee result'
    old_client wait ended
    old_client run -d --name held --hold echo released
    old_client schedule add yearly --cron '0 0 29 2 *' true
    laptop sh -ec 'mkdir set; echo 7 >set/number'
    old_client data put set set
    start_tasks old_client
    old_client nodes -o json | jq -c 'map(.id) | sort' >"$lab/ids"
    printf '%s\n' "${tasks[@]}" >"$lab/tasks"
}

refuses_one_upgraded_node() {
    local before
    before=$(daemons "${three[@]}")
    says 1 'cannot upgrade .*gpu1.*gpu2; name all hosts' cluster up --yes root@gpu3
    prints "$before" daemons "${three[@]}"
    cp -a "$lab/laptop/home/me/build1" "$lab/gpu3/root/new"
    kill "$(daemons gpu3)"
    await "it has stopped" prints '' daemons gpu3
    laptop ssh -n root@gpu3 'setsid -f new/daemon host serve >log 2>&1'
    await "gpu3 names the others" says 1 "refuses .*gpu[12] \($older\).* gpu[12] \($older\)" on gpu3 /root/new/client health
    says 1 "stop all nodes and upgrade them together, as 'client cluster up' does" on gpu3 /root/new/client health
    await "the others go on without it" says 0 '^gpu3 .*dead' old_client -N ssh://root@gpu1 nodes
    prints fine old_client -N ssh://root@gpu1 run echo fine
}

upgrades_older_whole() {
    mapfile -t tasks <"$lab/tasks"
    says 0 . answering y up --build build1
    said_times 2 "stop; start; upgrade from $older"
    said_times 3 ' up .* root '
    prints "$(<"$lab/ids")" node_ids
    await "the cluster is healthy" client health
    tasks_ran_once
    prints 42 client logs ended
    prints 42 client cp ended:result -
    client update held --release
    client wait held
    prints released client logs held
    says 0 '^yearly ' client schedule list
    prints 7 client run --data set cat set/number
    on gpu3 rm -rf /root/new /root/.cache
    deletes_all
}

case_older() {
    check "$older sets up a cluster, and runs tasks" sets_up_older
    check "one node alone is not upgraded, and one that was upgraded by hand refuses the others" refuses_one_upgraded_node
    check "up stops all nodes, and brings them up with their tasks and data" upgrades_older_whole
}

# ---- adoption ------------------------------------------------------------------------------------

# Installs the Debian package and starts the daemons by hand.
set_up_release() {
    local host start=start
    pack_older "$lab/system/home/lab/old.deb"
    for host in "${three[@]}"; do
        on "$host" dpkg --install /home/lab/old.deb
        [ "$host" = gpu1 ] || on gpu1 daemon token | on "$host" sh -c 'umask 077; cat >/root/token'
        laptop ssh -n "root@$host" "setsid -f daemon $start --allow-volume /srv --cpus 1.25 >log 2>&1"
        await "$host is ready" grep ^ready "$lab/$host/root/log"
        start='join gpu1 --token-file token'
        has_systemd || continue
        kill "$(processes '^daemon ' "$host")"
        await "it has stopped" prints '' processes '^daemon ' "$host"
        printf '# Ours\nMAGPIE_ALLOW_VOLUME=/srv\nMAGPIE_CPUS=1.25\n' >"$lab/$host/etc/default/magpie"
        on "$host" systemctl enable --now magpie
        await "the service is healthy" on "$host" client health
    done
}

adopts_release() {
    local before host
    set_up_release
    start_tasks on gpu1 client
    before=$(on gpu1 client nodes -o json | jq -c 'map(.id) | sort')
    says 0 . cluster up --yes "${roots[@]}"
    said_times 3 "stop; adopt; upgrade from $older"
    said_times 3 ' up .* root +1.25 '
    prints "$before" node_ids
    tasks_ran_once
    for host in "${three[@]}"; do on "$host" dpkg --purge magpie; done
    on gpu1 rm -r /root/.cache
    changes_nothing
    deletes_all
}

case_adoption() { check "a cluster of $older is adopted under tasks, with its options" adopts_release; }

# ---- reboots -------------------------------------------------------------------------------------

returns_after_reboot() {
    local before service=cron
    ! has_systemd || service=systemd
    says 0 . cluster up "$@"
    said_times 3 " up .* $service\$"
    before=$(node_ids)
    power_off "${three[@]}"
    power_on "${three[@]}"
    await "the nodes are back" cluster status
    prints "$before" node_ids
    prints fine client run echo fine
    changes_nothing
    cluster down
    power_off gpu1
    power_on gpu1
    says 1 'gpu1 +stopped .* -$' cluster status
    deletes_all
}

# Without polkit, only root can enable lingering.
asks_for_linger() {
    local host
    says 0 "all hosts: .*loginctl enable-linger lab" cluster up "${three[@]}"
    says 0 enable-linger grep -m 1 '^all hosts: ' <<<"$said"
    for host in "${three[@]}"; do on "$host" loginctl enable-linger lab; done
}

case_reboots() {
    check "root's nodes return after a power cut, but not after down" returns_after_reboot "${roots[@]}"
    ! has_systemd || check "without lingering, up names the remedy" asks_for_linger
    check "rootless nodes with one home folder return too" returns_after_reboot "${three[@]}"
}

# ---- timing --------------------------------------------------------------------------------------

first_result() {
    install_wheel
    cluster up "$@"
    runs_project
    has_members $#
}

case_timing() {
    local user count hosts began
    add_hosts gpu{4..30}
    for user in root lab; do
        for count in 3 30; do
            mapfile -t hosts < <(seq -f "$user@gpu%g" "$count")
            laptop rm -rf venv .cache
            began=$SECONDS
            check "from the wheel to the first result on $count hosts, as $user" first_result "${hosts[@]}"
            echo "        $((SECONDS - began)) s"
            check "down leaves nothing" deletes_all
        done
    done
}

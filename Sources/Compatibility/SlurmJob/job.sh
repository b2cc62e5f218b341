#!/bin/bash -p
# The main process of a Slurm job's container, and Slurm's commands inside it, as release 0.3.0 has them.
# Frozen, with nodes.sh: it is sent only while the cluster has such a member.
#
# The client sends this text, without comments and indentation, in MAGPIE_SLURM_PROGRAM. The other MAGPIE_SLURM_*
# variables describe the job. Own variables begin with "_": assigning to one that the user has exported would change it
# for the user's programs.
#
# shellcheck disable=SC2064,SC2317 # Traps are built from the loop's variables, and call functions.

# The API sends a signal to this process alone. Real-time signal 34 + 10 * AUDIENCE + POSITION asks it to pass one on,
# and 64 stops the job. `JobSignal` in the client has the same lists.
_signals=(HUP INT QUIT USR1 USR2 ALRM TERM CONT STOP URG)
_audiences=(signal_steps signal_script signal_all)
_passed=(HUP INT QUIT USR1 USR2 ALRM TERM)
# The job's nodes. If it has several, the functions of nodes.sh are there too.
IFS=, read -ra _hosts <<<"${MAGPIE_HOSTNAMES:-$MAGPIE_NODE_NAME}"
_here=${MAGPIE_RANK:-0}
# Matches the output patterns that name a separate file for each task or node.
_own_file='%[0-9]*[tnN]'

fail() {
    echo "${0##*/}: error: $1" >&2
    exit 1
}

# expand PATTERN STEP TASK: prints the file that an output pattern names.
expand() {
    local _rest=$1 _path='' _value _width _letter
    [[ $_rest != *\\* ]] || _path=${_rest//\\/} _rest=''
    while [[ $_rest =~ ^([^%]*)%([0-9]*)(.)(.*)$ ]]; do
        _path+=${BASH_REMATCH[1]} _width=${BASH_REMATCH[2]} _letter=${BASH_REMATCH[3]} _rest=${BASH_REMATCH[4]}
        case $_letter in
            %) _value=% ;;
            A) _value=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID} ;;
            a) _value=${SLURM_ARRAY_TASK_ID:-4294967294} ;;
            j) _value=$SLURM_JOB_ID ;;
            J) _value=$SLURM_JOB_ID${2:+.$2} ;;
            N) _value=${_hosts[_here]} ;;
            n) _value=$SLURM_NODEID ;;
            s) _value=${2:-batch} ;;
            t) _value=$3 ;;
            u) _value=$SLURM_JOB_USER ;;
            x) _value=$SLURM_JOB_NAME ;;
            *) _value=%$_width$_letter ;;
        esac
        [[ $_letter != [AajJnst] || $_value == *[!0-9]* ]] || printf -v _value "%0${_width}d" "$_value"
        _path+=$_value
    done
    _path+=$_rest
    [[ $_path != none ]] || _path=/dev/null
    printf %s "$_path"
}

# prepare FILE: makes an output file, which all its writers then append to.
prepare() {
    [[ $1 != ?*/* ]] || mkdir -p -- "${1%/*}"
    if [[ $SLURM_OPEN_MODE == a ]]; then : >>"$1"; else : >"$1"; fi || fail "cannot write the output file $1"
}

# redirect STEP TASK: connects this shell to the files that _output, _error and _input name.
redirect() {
    [[ ! $_output ]] || exec >>"$(expand "$_output" "$@")" 2>&1 || exit
    [[ ! $_error ]] || exec 2>>"$(expand "$_error" "$@")" || exit
    [[ ! $_input ]] || exec <"$(expand "$_input" "$@")" || exit
}

# step_processes [STEP]: prints the IDs of the processes that srun has started, and of their children.
step_processes() {
    grep -lsz "^MAGPIE_SLURM_STEP=${1:+$1$}" /proc/[0-9]*/environ | cut -d / -f 3
}

# everywhere COMMAND...: runs the command on each of the job's nodes.
everywhere() {
    "$@"
    [[ ! $MAGPIE_RSH ]] || on_other_nodes "$@"
}

signal_steps() {
    # shellcheck disable=SC2046 # One word for each process.
    kill -s "$1" $(step_processes "$2") 2>/dev/null
}

# kill_step STEP: kills a step's tasks, and keeps its other tasks from starting.
kill_step() {
    : >"$MAGPIE_SLURM_DIR/killed.$1"
    signal_steps KILL "$1"
}

# Whether a step's task runs here, or srun waits for one on another node.
has_steps() { [[ $(step_processes) ]] || grep -qsx magpie-rsh /proc/[0-9]*/comm; }

signal_script() { ((_here)) || kill -s "$1" "$_script"; }

# Skips srun, which would forward the signal, so that its tasks would get it twice.
signal_all() {
    local _folder _name
    for _folder in /proc/[0-9]*; do
        read -r _name <"$_folder/comm" || continue
        case $_name:${_folder#/proc/} in
            srun:* | magpie-idle:* | *:1 | *:$$ | *:"$BASHPID") ;;
            *) kill -s "$1" "${_folder#/proc/}" ;;
        esac
    done
}

# await PID: returns the exit code of a child, however many signals arrive meanwhile.
await() {
    local _code
    while _interrupted=''; do
        wait "$1" 2>/dev/null
        _code=$?
        [[ $_interrupted ]] || return $_code
    done
}

# stop ENDING: asks all processes to end, as Slurm does. A second call counts only after a requeue.
stop() {
    local _cause=''
    [[ ! $_ending || $_ending == requeue ]] || return
    _ending=$1
    [[ $1 != requeue ]] || _cause=' DUE TO JOB REQUEUE'
    [[ $1 != timeout ]] && ((_requeues || !_limit || SECONDS + 5 < _limit)) || _cause=' DUE TO TIME LIMIT'
    printf 'slurmstepd: error: *** JOB %s ON %s CANCELLED AT %(%FT%T)T%s ***\n' \
        "$SLURM_JOB_ID" "$MAGPIE_NODE_NAME" -1 "$_cause" >&8
    # When the cluster stops a job, each node signals its own processes.
    if [[ $1 == node ]]; then terminate; else everywhere terminate; fi
    (sleep 30 && signal_all KILL) &
}

terminate() {
    signal_all CONT
    signal_all TERM
}

# request ENDING: writes ENDING to a file and signals the main process. The signal alone means "cancel".
request() {
    echo "$1" >"$MAGPIE_SLURM_DIR/request"
    kill -s RTMAX "$(<"$MAGPIE_SLURM_DIR/pid")"
}

heed_request() {
    local _request=cancel
    read -r _request <"$MAGPIE_SLURM_DIR/request"
    rm -f "$MAGPIE_SLURM_DIR/request"
    stop "$_request"
}

# after SECONDS COMMAND...: runs the command later, ignoring the job's signals meanwhile.
after() { (trap '' "${_passed[@]}" && sleep "$1" && "${@:2}") & }

# Sets the variables that depend on the node, or on the task's ID. The client's `JobNumber` derives the same numbers.
describe_job() {
    local _id=${MAGPIE_ARRAY_ID:-$MAGPIE_TASK_ID}
    export SLURM_JOB_ID=$((16#${_id: -7}))
    if [[ $MAGPIE_ARRAY_ID ]]; then
        export SLURM_ARRAY_JOB_ID=$SLURM_JOB_ID SLURM_ARRAY_TASK_ID=$MAGPIE_ARRAY_INDEX
        ((MAGPIE_ARRAY_INDEX == SLURM_ARRAY_TASK_MAX)) ||
            SLURM_JOB_ID=$(((SLURM_JOB_ID * 100003 + MAGPIE_ARRAY_INDEX) % 1000000000 + 1000000000))
    fi
    export SLURM_JOBID=$SLURM_JOB_ID SLURM_JOB_UID=$UID SLURM_JOB_GID=${GROUPS[0]}
    export SLURM_{JOB_NODELIST,NODELIST}="${MAGPIE_HOSTNAMES:-$MAGPIE_NODE_NAME}"
    describe_node
}

describe_node() {
    export {SLURMD_NODENAME,HOSTNAME}="${_hosts[_here]}" SLURM_NODEID=$_here
    [[ -d $TMPDIR ]] || export TMPDIR=/tmp
}

# Puts Slurm's commands first on PATH, and the batch script beside them.
install_commands() {
    local _name
    export MAGPIE_SLURM_DIR PATH=$MAGPIE_SLURM_DIR/bin:$PATH
    mkdir "$MAGPIE_SLURM_DIR"/{bin,steps} || exit
    for _name in srun scontrol sbatch squeue sacct scancel sinfo; do
        printf '#!%s -p\n%s\n' "$BASH" "$MAGPIE_SLURM_PROGRAM" >"$MAGPIE_SLURM_DIR/bin/$_name"
    done
    echo $$ >"$MAGPIE_SLURM_DIR/pid"
    printf %b "$MAGPIE_SLURM_SCRIPT" >"$MAGPIE_SLURM_DIR/slurm_script"
    chmod u+x "$MAGPIE_SLURM_DIR"/{bin/*,slurm_script}
    [[ ! $MAGPIE_RSH ]] || describe_nodes
}

# run_once COMMAND...: runs the batch script, or the only step, until it ends or is stopped.
run_once() {
    local _name _code
    for _name in "$_output" "$_error"; do [[ ! $_name ]] || prepare "$(expand "$_name" '' 0)" 2>&8; done
    (trap - INT QUIT && exec 2>&8 8>&- && redirect '' 0 && exec "$@") <&0 &
    _script=$!
    [[ ! ${_error:-$_output} ]] || exec 8>>"$(expand "${_error:-$_output}" '' 0)"
    [[ ! $_warning ]] || after "${_warning#*@}" kill "-${_warning%@*}" $$
    # Time only jobs that can requeue; the node enforces the time limit of others.
    ((!_requeues || !_limit)) || after "$_limit" request timeout
    await "$_script"
    _code=$?
    # Wait for steps that are still saving their work: the container ends with this process.
    while [[ $_ending ]] && has_steps; do sleep 0.2; done
    return $_code
}

run_job() {
    local _output=$MAGPIE_SLURM_OUTPUT _error=$MAGPIE_SLURM_ERROR _input=$MAGPIE_SLURM_INPUT _mode=$MAGPIE_SLURM_MODE
    local _limit=${MAGPIE_SLURM_LIMIT:-0} _warning=$MAGPIE_SLURM_WARNING _requeues=${MAGPIE_SLURM_REQUEUES:-0}
    local _ending='' _name _number _code
    describe_job
    MAGPIE_SLURM_DIR=$(mktemp -d /var/tmp/slurm.XXXXXX 2>/dev/null || mktemp -d) || exit
    install_commands
    umask "$MAGPIE_SLURM_UMASK"
    unset MAGPIE_SLURM_{PROGRAM,SCRIPT,OUTPUT,ERROR,INPUT,LIMIT,WARNING,MODE,UMASK}
    case $_mode in
        terminal) MAGPIE_SLURM_STEP=interactive exec -- "$@" ;;
        step) set -- srun "$@" ;;
        *) set -- "$MAGPIE_SLURM_DIR/slurm_script" "$@" ;;
    esac
    # Hide the shell's own messages about its children from the job's output.
    exec 8>&2 2>/dev/null
    for _name in "${_passed[@]}"; do trap "_interrupted=1; everywhere signal_all $_name" "$_name"; done
    for _number in {0..29}; do
        trap "_interrupted=1; everywhere ${_audiences[_number / 10]} ${_signals[_number % 10]}" $((34 + _number))
    done
    trap '_interrupted=1; stop node' TERM
    trap '_interrupted=1; heed_request' RTMAX
    while true; do
        run_once "$@"
        _code=$?
        [[ $_ending == requeue ]] || break
        everywhere signal_all KILL
        export SLURM_RESTART_COUNT=$((SLURM_RESTART_COUNT + 1))
        [[ $_ending == requeue ]] || break
        _ending=''
    done
    rm -rf "$MAGPIE_SLURM_DIR"
    # `JobState` in the client knows these two codes.
    case $_ending in cancel) exit 192 ;; timeout) exit 191 ;; *) exit $_code ;; esac
}

# reserve CPUS: waits until other steps leave CPUS free for each task, and sets _step and _chosen.
reserve() {
    local _file _used _count _node _taken _told=''
    while true; do
        {
            flock 9
            _used=() _chosen=() _taken=''
            for _file in "$MAGPIE_SLURM_DIR"/steps/*; do
                [[ -e /proc/${_file##*/} ]] || { rm -f "$_file" && continue; }
                while read -r _node _count; do ((_used[_node] += _count)); done <"$_file"
            done
            for _node in "${_allowed[@]}"; do
                _count=$((_shares[${#_chosen[@]}] * $1))
                ((${#_chosen[@]} < _nodes && _used[_node] + _count <= _available)) || continue
                _chosen+=("$_node") _taken+="$_node $_count"$'\n'
            done
            if ((${#_chosen[@]} == _nodes)); then
                printf %s "$_taken" >"$MAGPIE_SLURM_DIR/steps/$$"
                _step=$(wc -l </dev/fd/9)
                echo >&9
                return
            fi
        } 9>>"$MAGPIE_SLURM_DIR/count"
        [[ $_told ]] || echo "srun: Job $SLURM_JOB_ID step creation temporarily disabled, retrying (Requested nodes are busy)" >&2
        _told=1
        sleep 0.5
    done
}

read_step_options() {
    local _words _ignored='' _settings
    _words=$(getopt -n srun -o +n:c:N:o:e:i:D:lK::uQvEJ:m:G:t:w:x:r:p:A: \
        -l ntasks:,ntasks-per-node:,cpus-per-task:,nodes:,output:,error:,input:,chdir:,label,open-mode:,export: \
        -l overlap,kill-on-bad-exit::,mpi:,nodelist:,time:,unbuffered,quiet,verbose,exclusive::,exact,pty,preserve-env \
        -l job-name:,cpu-bind:,cpu_bind:,mem-bind:,gpu-bind:,hint:,distribution:,threads-per-core:,partition:,account: \
        -l exclude:,relative:,mem:,mem-per-cpu:,gres:,gpus:,gpus-per-node:,gpus-per-task: -- "$@") || exit 255
    eval "set -- $_words"
    while [[ $1 != -- ]]; do
        case $1 in
            -l | --label) _label=1 && shift && continue ;;
            --overlap) _overlap=1 && shift && continue ;;
            -[uQvE] | --unbuffered | --quiet | --verbose | --exact | --pty | --preserve-env) shift && continue ;;
            -n | --ntasks) _tasks=$2 ;;
            --ntasks-per-node) _each=$2 ;;
            -c | --cpus-per-task) _cpus=$2 ;;
            -N | --nodes) _nodes=${2%%-*} ;;
            -w | --nodelist) _listed=$2 ;;
            -x | --exclude) _excluded=$2 ;;
            -r | --relative) _relative=$2 ;;
            -t | --time) fail "--time is not supported for a step; use timeout(1)" ;;
            --mpi) [[ $2 == none ]] || fail "--mpi=$2 is not supported; start the program with mpirun" ;;
            -o | --output) _output=$2 ;;
            -e | --error) _error=$2 ;;
            -i | --input) _input=$2 ;;
            -D | --chdir) cd -- "$2" || exit ;;
            -K | --kill-on-bad-exit) _kills=${2:-1} ;;
            --open-mode) export SLURM_OPEN_MODE=${2::1} ;;
            --gpus-per-task) _gpus=${2##*:} ;;
            --export)
                [[ ${2^^} == ALL || ${2^^} == ALL,* ]] || fail "--export=$2 is not supported for a step; use ALL, or env -i"
                IFS=, read -ra _settings <<<"${2:4}"
                ((!${#_settings[@]})) || export "${_settings[@]}"
                ;;
            --exclusive | -J | --job-name) ;;
            *) _ignored+=" $1" ;;
        esac
        shift 2
    done
    [[ ! $_ignored ]] || echo "srun: warning: ignored, since steps share all that their job has:$_ignored" >&2
    _command=("${@:2}")
}

# Replaces this shell with one task of a step.
start_task() {
    trap - INT QUIT
    [[ ! -e $MAGPIE_SLURM_DIR/killed.$_step ]] || exit 137
    export SLURM_PROCID=$1 SLURM_LOCALID=$(($1 - _first)) SLURM_TASK_PID=$BASHPID MAGPIE_SLURM_STEP=$_step
    if ((_gpus && _count > 1)); then
        CUDA_VISIBLE_DEVICES=$(seq -s , $((SLURM_LOCALID * _gpus)) $((SLURM_LOCALID * _gpus + _gpus - 1)))
        export CUDA_VISIBLE_DEVICES
    fi
    type -P -- "${_command[0]}" >/dev/null && exec -- "${_command[@]}"
    [[ ! -e ${_command[0]} ]] || { echo "slurmstepd: error: execve(): ${_command[0]}: Permission denied" >&2 && exit 13; }
    echo "slurmstepd: error: execve(): ${_command[0]}: No such file or directory" >&2
    exit 2
}

label() {
    trap '' "${_passed[@]}"
    exec sed -u "s/^/$(printf '%*d' "${#_last}" "$1"): /"
}

# run_task TASK: runs one task with its files and labels, and reports its failure.
run_task() {
    local _code
    trap : TERM
    (
        # If stdin is a file, each task reopens it; a pipe goes only to task 0.
        if (($1)); then if [[ -f /dev/stdin ]]; then exec </dev/stdin; else exec </dev/null; fi; fi
        redirect "$_step" "$1"
        [[ $_label ]] || start_task "$1"
        set -o pipefail
        trap : TERM
        { trap : TERM && start_task "$1" 2>&1 >&3 3>&- | label "$1" >&2; } 3>&1 | label "$1"
    ) 2>&7 7>&-
    _code=$?
    ((_code)) || return 0
    echo "srun: error: ${_hosts[_here]}: task $1: Exited with exit code $_code" >&7
    ((!_kills)) || [[ -e $MAGPIE_SLURM_DIR/killed.$_step ]] || everywhere kill_step "$_step"
    return $_code
} 7>&2 2>/dev/null

# await_all PID...: returns the highest exit code.
await_all() {
    local _child _code _worst=0
    for _child; do
        await "$_child"
        _code=$?
        ((_code <= _worst)) || _worst=$_code
    done
    return $_worst
}

# run_tasks PLACE: runs this node's tasks; PLACE counts the step's nodes from 0.
run_tasks() {
    local _count=${_shares[$1]} _first=0 _task _name _children=()
    for _task in "${_shares[@]::$1}"; do ((_first += _task)); done
    SLURM_NODEID=$1 SLURM_GTIDS=$(seq -s , $_first $((_first + _count - 1)))
    for _task in ${SLURM_GTIDS//,/ }; do
        for _name in "$_output" "$_error"; do
            [[ ! $_name =~ $_own_file ]] || prepare "$(expand "$_name" "$_step" "$_task")"
        done
    done
    for _task in ${SLURM_GTIDS//,/ }; do
        (trap - INT QUIT && run_task "$_task") <&0 &
        _children+=($!)
    done
    # Survive the SIGTERM that stops the job, so that the tasks' last output still gets out.
    trap _interrupted=1 TERM
    await_all "${_children[@]}"
}

# Sets _allowed to the nodes that the step may use, and _shares to the number of tasks on each that it will use.
lay_out_step() {
    local _node _name _names
    IFS=, read -ra _names <<<"$_listed,$_excluded"
    for _name in "${_names[@]}"; do
        [[ ! $_name || " ${_hosts[*]} " == *" $_name "* ]] || fail "unknown node $_name: this job has only ${_hosts[*]}"
    done
    for ((_node = _relative; _node < ${#_hosts[@]}; _node++)); do
        _name=${_hosts[_node]}
        [[ ,${_listed:-$_name}, != *,"$_name",* || ,$_excluded, == *,"$_name",* ]] || _allowed+=("$_node")
    done
    [[ $_nodes || ! $_tasks || ! $_each ]] || _nodes=$(((_tasks + _each - 1) / _each))
    : "${_nodes:=${#_allowed[@]}}"
    ((_nodes && _nodes <= ${#_allowed[@]})) || fail "Only allocated ${#_allowed[@]} nodes asked for $_nodes"
    if [[ ! $_tasks ]]; then
        ((_nodes == ${#_hosts[@]})) || : "${_each:=$SLURM_NTASKS_PER_NODE}"
        _tasks=$((_each ? _each * _nodes : ${SLURM_NTASKS:-$_nodes}))
    fi
    ((_nodes <= _tasks)) || _nodes=$_tasks
    for ((_node = 0; _node < _nodes; _node++)); do _shares+=($(((_tasks + _nodes - 1 - _node) / _nodes))); done
    [[ $_cpus ]] || _cpus=$((_shares[0] * ${SLURM_CPUS_PER_TASK:-1} > _available ? 1 : ${SLURM_CPUS_PER_TASK:-1}))
    ((_shares[0] * _cpus <= _available && _shares[0] <= ${_each:-$_tasks})) ||
        fail "Unable to create step for job $SLURM_JOB_ID: More processors requested than permitted"
}

describe_step() {
    local _node _list='' _counts _larger=$((_tasks % _nodes))
    for _node in "${_chosen[@]}"; do _list+=,${_hosts[_node]}; done
    _counts="${_shares[-1]}(x$((_nodes - _larger)))"
    ((!_larger)) || _counts="${_shares[0]}(x$_larger),$_counts"
    export SLURM_{STEP_ID,STEPID}="$_step" SLURM_{NTASKS,NPROCS,STEP_NUM_TASKS}="$_tasks"
    export SLURM_{NNODES,STEP_NUM_NODES}="$_nodes" SLURM_STEP_NODELIST=${_list#,}
    export SLURM_STEP_TASKS_PER_NODE=${_counts//(x1)/}
    [[ ! $MAGPIE_HOSTS ]] || export SLURM_LAUNCH_NODE_IPADDR=${MAGPIE_HOSTS%%,*}
}

run_step() {
    local _tasks='' _each='' _cpus='' _gpus=${SLURM_GPUS_PER_TASK##*:} _available=$MAGPIE_SLURM_CPUS
    local _nodes='' _listed='' _excluded='' _relative=0 _allowed=() _chosen _shares=()
    local _output='' _error='' _input='' _label='' _overlap=$MAGPIE_SLURM_STEP _kills=0 _command _step _last
    local _place _name _children=() _numbers='^([1-9][0-9]{0,5}:){4}([0-9]{1,4}:){2}$'
    read_step_options "$@"
    ((${#_command[@]})) || fail "No command given to execute."
    [[ ${_tasks:-${SLURM_NTASKS:-1}}:${_each:-1}:${_nodes:-1}:${_cpus:-1}:${_gpus:-0}:$_relative: =~ $_numbers ]] ||
        fail "Invalid number of tasks, nodes, CPUs or GPUs"
    lay_out_step
    if [[ $_overlap ]]; then reserve 0; else reserve "$_cpus"; fi
    _last=$((_tasks - 1))
    describe_step
    for _name in "$_output" "$_error"; do
        [[ ! $_name || $_name =~ $_own_file ]] || prepare "$(expand "$_name" "$_step" 0)"
    done
    for _place in "${!_chosen[@]}"; do
        if ((_chosen[_place])); then _name=run_remote_tasks; else _name=run_tasks; fi
        (trap - INT QUIT && $_name "$_place") <&0 &
        _children+=($!)
    done
    for _name in "${_passed[@]}"; do trap "_interrupted=1; everywhere signal_steps $_name $_step" "$_name"; done
    await_all "${_children[@]}"
}

# Restarts the job in the same container, since it cannot reach the cluster to be queued again.
requeue() {
    [[ $1 == "$SLURM_JOB_ID" || $1 == "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID" ]] ||
        fail "requeue $1 is not supported: a job can requeue only itself"
    ((MAGPIE_SLURM_REQUEUES)) || fail "this job cannot be requeued; submit it with sbatch --requeue"
    ((SLURM_RESTART_COUNT < MAGPIE_SLURM_REQUEUES)) || fail "a job can be requeued $MAGPIE_SLURM_REQUEUES times"
    trap '' TERM
    request requeue
}

run_control() {
    local _subject="$1 $2"
    case $_subject in
        requeue\ *) requeue "$2" ;;
        'show hostname' | 'show hostnames')
            [[ $3 != *[* ]] || fail "ranges of host names are not supported inside a job"
            tr , '\n' <<<"${3:-$SLURM_JOB_NODELIST}"
            ;;
        'show config') printf '%-23s = %s\n' ClusterName magpie MaxArraySize 100001 MinJobAge '300 sec' ;;
        *) fail "$_subject is not supported inside a job, which cannot reach the cluster" ;;
    esac
}

if [[ $0 == slurmd ]]; then
    serve_node "$1"
elif [[ $MAGPIE_SLURM_PROGRAM ]]; then
    run_job "$@"
elif [[ $1 == --on-node ]]; then
    eval "$2"
elif [[ ${0##*/} == magpie-rsh ]]; then
    _line=${*:2}
    on_node "$1" "exec /bin/sh -c ${_line@Q}"
elif ((_here)) && [[ ${0##*/} == srun || $1 == requeue ]]; then
    # The first node tracks the job's steps.
    on_node 0 "exec ${0@Q} ${*@Q}"
elif [[ ${0##*/} == srun ]]; then
    run_step "$@"
elif [[ ${0##*/} == scontrol ]]; then
    run_control "$@"
else
    fail "not supported inside a job, which cannot reach the cluster; to chain jobs, use sbatch --dependency"
fi

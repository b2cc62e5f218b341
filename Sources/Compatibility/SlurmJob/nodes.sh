# shellcheck shell=bash
# What job.sh needs to reach a job's other nodes. The client puts it before job.sh, for jobs with several nodes only.
#
# shellcheck disable=SC2016,SC2154 # The other node expands its code, and job.sh sets the variables.

# Saves the container's initial variables, and has mpirun use the job's slots and the script's variables.
describe_nodes() {
    local _node _slots _name
    # Omit names that /bin/sh drops, such as exported functions, so they always count as changed.
    grep -az '^[A-Za-z0-9_]*=' /proc/$$/environ | LC_ALL=C sort -z >"$MAGPIE_SLURM_DIR/variables"
    for _node in "${!_hosts[@]}"; do
        _slots=$(((${SLURM_NTASKS:-$MAGPIE_NODES} + MAGPIE_NODES - 1 - _node) / MAGPIE_NODES))
        echo "${_hosts[_node]} slots=$_slots" >>"$MAGPIE_SLURM_DIR/hostfile"
        echo "${_hosts[_node]}:$_slots" >>"$MAGPIE_SLURM_DIR/machinefile"
    done
    ln -s bin/srun "$MAGPIE_SLURM_DIR/magpie-rsh"
    for _name in {OMPI_MCA_orte,PRTE_MCA_prte}_default_hostfile {OMPI_MCA_plm_rsh,PRTE_MCA_plm_ssh}_agent \
        HYDRA_{HOST_FILE,LAUNCHER_EXEC} MAGPIE_HOSTFILE; do
        [[ ${!_name} != "${MAGPIE_RSH%/*}"/* ]] || export "$_name=$MAGPIE_SLURM_DIR/${!_name##*/}"
    done
    for _name in {OMPI,PRTE}_MCA_{plm,ras}; do export "$_name=${!_name:-^slurm}"; done
}

# describe_shell CODE: prints `serve_node`'s input. Only changed variables go, so a node keeps its own GPU settings.
describe_shell() {
    local _gone _changed _code=$1 _folder=$PWD _mask
    mapfile -d '' _gone < <(env -0 | LC_ALL=C sort -z | LC_ALL=C comm -z -23 "$MAGPIE_SLURM_DIR/variables" -)
    mapfile -d '' _changed < <(env -0 | LC_ALL=C sort -z | LC_ALL=C comm -z -13 "$MAGPIE_SLURM_DIR/variables" -)
    _gone=("${_gone[@]%%=*}") _mask=$(umask)
    declare -p _gone _changed _code _folder _mask
    printf '\0'
}

# on_node NODE CODE: runs shell code on a node, with these functions and this shell's variables, folder and input.
on_node() {
    local _feeder _code
    {
        _feeder=$!
        "$MAGPIE_RSH" "$1" 'exec /bin/bash -pc '\''eval "$MAGPIE_SLURM_PROGRAM"'\'' slurmd' "${MAGPIE_SLURM_DIR@Q}"
    } < <(describe_shell "$2" && exec cat 2>/dev/null)
    _code=$?
    # Kill the feeder only if it is still our child: its PID may have been reused.
    ! grep -qsx "PPid:.$BASHPID" /proc/$_feeder/status || kill -s KILL $_feeder 2>/dev/null
    return $_code
}

# serve_node FOLDER: the other end of `on_node`.
serve_node() {
    local _text _setting _others=()
    IFS= read -rd '' _text && eval "$_text" || exit
    mkdir -p "$1" || exit
    { flock 9; [[ -e $1/bin ]] || (MAGPIE_SLURM_DIR=$1 && install_commands); } 9>>"$1/count"
    cd -- "$_folder" 2>/dev/null || fail "${_hosts[_here]} cannot enter $_folder; use a shared folder, or srun mkdir"
    umask "$_mask"
    unset "${_gone[@]}" 2>/dev/null
    for _setting in "${_changed[@]}"; do export "${_setting?}" 2>/dev/null || _others+=("$_setting"); done
    describe_node
    exec /usr/bin/env "${_others[@]}" "$1/bin/srun" --on-node "$_code"
}

# on_other_nodes COMMAND...: runs the command on all other nodes in parallel.
on_other_nodes() (
    trap '' "${_passed[@]}"
    unset MAGPIE_SLURM_STEP
    for _node in "${!_hosts[@]}"; do ((_node == _here)) || on_node "$_node" "${*@Q}" </dev/null & done
    wait
)

# run_remote_tasks PLACE: `run_tasks` on another node. Shared files are opened here, since that node may lack them.
run_remote_tasks() {
    local _code='' _keep='_file=$(mktemp) && cat >"$_file" && exec <"$_file" && rm "$_file"'
    trap '' "${_passed[@]}"
    if [[ $_output && ! $_output =~ $_own_file ]]; then _error='' _input='' redirect "$_step" 0 && _output=''; fi
    if [[ $_error && ! $_error =~ $_own_file ]]; then _output='' _input='' redirect "$_step" 0 && _error=/dev/fd/6; fi
    if [[ $_input && ! $_input =~ $_own_file ]]; then _output='' _error='' redirect "$_step" 0 && _input=''; fi
    if [[ -f /dev/stdin ]]; then exec </dev/stdin && _code=$_keep; elif (($1)); then exec </dev/null; fi
    _code+=$'\n'$(declare -p _{step,shares,last,gpus,output,error,input,label,kills,command})
    on_node "${_chosen[$1]}" "$_code; run_tasks $1 6>&2"
}

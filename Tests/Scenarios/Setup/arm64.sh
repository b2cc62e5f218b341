# shellcheck shell=bash
# The cases of Scripts/trials/arm64: gpu1, gpu2 and the laptop are x86-64, and gpu3 is arm64. Sourced, not run.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; Scripts/lib/lab.sh sets the variables.

mixed=(root@gpu1 root@gpu2 root@gpu3)

in_project() { laptop env --chdir=/home/me/project "$@" </dev/null; }

joins_with_a_second_build() {
    # An emulated machine answers late.
    local options=(--set allow-host-network --set profile=wan)
    says 1 'gpu3.* needs a build for aarch64' cluster up "${mixed[@]}" "${options[@]}"
    says 0 '^root@gpu3 +up ' cluster up "${mixed[@]}" "${options[@]}" --build "$1"
    never_said 'virtual environments need'
    says 0 '^gpu3 +alive .* aarch64$' client nodes
    said_times 2 ' x86_64$'
    says 0 'gpu3 +root +no change' cluster up
    on gpu3 daemon doctor
}

runs_containers() {
    prints aarch64 client run --arch arm64 uname -m
    prints x86_64 client run --arch amd64 uname -m
    says 0 '^Seccomp:\s+2' client run --arch arm64 cat /proc/self/status
    says 0 '^gpu3 +alive' client run --arch arm64 --with-client client nodes
    prints aarch64 on gpu3 sh -c 'mkdir -p /tmp/own && cd /tmp/own && client run --here uname -m'
}

builds_and_runs_a_program() {
    laptop mkdir project
    in_project sh -ec 'client init; echo "int puts(const char *); int main() { puts(\"built\"); }" >main.c; cp /usr/bin/uname x86-tool'
    in_project client run --arch arm64 gcc -o arm-tool main.c
    prints ' 183' in_project od -An -tu1 -j18 -N1 arm-tool
    for _ in 1 2 3; do
        prints built in_project client run ./arm-tool
        prints x86_64 in_project client run ./x86-tool -m
    done
    says 0 x86_64 in_project client run ./x86-tool -m
    never_said 'built for'
    in_project sh -c 'printf "#!/bin/sh\n./arm-tool\n" >job.sh'
    prints built in_project client run sh job.sh
    says 0 'arm-tool is built for aarch64, so' in_project client run --arch any sh job.sh
    in_project client slurm sbatch --wait -C aarch64 -o job.out --wrap 'uname -m'
    prints aarch64 in_project cat job.out
    laptop install -D project/arm-tool tools/arm-tool
    prints built client run --with tools arm-tool
    in_project client run -d --name misfit --constraint @node=gpu3 ./x86-tool
    says 0 "gpu3 .*architecture aarch64, and the task's files hold programs for x86_64" client why misfit
    client cancel misfit
    in_project rm arm-tool
}

names_files_of_the_other_kind() {
    in_project rm x86-tool
    says 0 'main.o, test are built for aarch64, and this machine is x86_64' \
        in_project client run --arch arm64 sh -c 'gcc -c main.c && gcc -o test main.o'
    in_project cp /usr/bin/uname test
    says 126 'test is built for x86_64, and the task runs on aarch64' in_project client run --arch arm64 ./test
    in_project rm main.o test
    in_project client run -d --sync --name dev --arch arm64 --without-env sleep 900
    await "the task runs" says 0 'State:? +running' client status dev
    says 0 '^Arch: +aarch64' client status dev
    in_project cp /usr/bin/uname x86-tool
    says 0 'x86-tool is built for x86_64, and the task runs on aarch64' in_project client exec dev true
    says 0 'synced is built for aarch64, and this machine' in_project client exec dev cp /usr/bin/uname synced
    client cancel dev
    in_project rm synced x86-tool
    says 0 aarch64 client slurm sinfo -o %f
    in_project python3 -m venv --without-pip .venv
    says 127 'your environment does not run on aarch64' \
        in_project sh -c '. .venv/bin/activate; client run --arch arm64 --without-env python -V'
    in_project rm -r .venv
}

# A constraint stands for a GPU that only gpu3 has.
keeps_unsearched_files_at_home() {
    local there=(in_project client run --constraint @node=gpu3)
    says 0 'runs on aarch64, since the x86_64 nodes cannot' "${there[@]}" uname -m
    laptop install -D /usr/bin/uname set/tool
    client data put tools set
    says 0 'stays on x86_64.* with --arch any' "${there[@]}" -d --name waits --data tools:set set/tool
    says 0 'gpu3 .*architecture aarch64, and the task stays on x86_64' client why waits
    client cancel waits
    prints aarch64 "${there[@]}" --arch any --data tools:set sh -c 'test -f set/tool && uname -m'
    in_project tar -czf tool.tar.gz -C ../set tool
    says 0 'stays on x86_64' "${there[@]}" -d --name unpacks sh -c 'tar -xf tool.tar.gz && ./tool'
    client cancel unpacks
    in_project rm tool.tar.gz
}

passes_a_program_to_the_next_step() {
    in_project client run -d --name compile --arch arm64 gcc -o step main.c
    prints built in_project client run --after compile ./step
    in_project rm -f step
}

resumes_a_checkpoint() {
    local job='
        [ ! -e ckpt/state ] || { uname -m | cat ckpt/state - >resumed.txt; exit; }
        trap "uname -m >ckpt/state; exit 1" TERM
        echo begun; while :; do sleep 1; done'
    client nodes drain gpu1
    client nodes drain gpu2
    in_project client run -d --name job --arch any --grace 60s --checkpoint ckpt sh -c "$job"
    await "the job runs" says 0 '^begun$' client logs job
    client nodes resume gpu1
    client nodes resume gpu2
    client nodes drain --deadline 1s gpu3
    client wait job
    client nodes resume gpu3
    in_project client cp job:
    prints $'aarch64\nx86_64' in_project cat resumed.txt
}

# The archive comes through an x86-64 node, and says its architecture only by its programs.
runs_an_image() {
    on gpu3 sh -c 'ldd /usr/bin/uname | grep -o "/[^ ]*" | xargs tar -ch /usr/bin/uname' >"$lab/laptop/home/me/arm.tar"
    client image import arm.tar arm:1
    for _ in 1 2 3; do prints aarch64 client run --image arm:1 uname -m; done
    says 125 'the image arm:1 is built for aarch64' client run --arch amd64 --image arm:1 uname -m
}

keeps_ranks_together() {
    prints $'x86_64\nx86_64' client run --nodes 2 --arch any uname -m
    client run -d --name three --nodes 3 true
    says 0 "all of the task's nodes must be x86_64" client why three
    client cancel three
}

refuses_a_home_with_both() {
    local builds=$lab/system/home/lab/.local/lib/magpie/builds
    mkdir -p "$builds/other"
    cp "$lab/laptop/home/me/$1/bin/client" "$builds/other/"
    add_hosts gpu4
    on gpu4 chown -R lab: /home/lab
    says 1 'shares ~/.local/lib/magpie with hosts of another architecture' cluster up gpu4
}

# try_mixed_cluster ARCHIVE
try_mixed_cluster() {
    local build
    build=$(basename "$1" .tar.gz)
    tar -C "$lab/laptop/home/me" -xf "$1"
    check "cluster up joins an arm64 host with a second build" joins_with_a_second_build "$build"
    [ "$failures" -eq 0 ] || return 0
    check "containers run on both architectures" runs_containers
    check "a project's programs run where they can" builds_and_runs_a_program
    check "files of the other architecture are named" names_files_of_the_other_kind
    check "files that nobody has searched stay on their architecture" keeps_unsearched_files_at_home
    check "a step runs what its parent has built" passes_a_program_to_the_next_step
    check "a checkpoint moves from arm64 to x86-64" resumes_a_checkpoint
    check "an image runs on its architecture" runs_an_image
    check "ranks have one architecture" keeps_ranks_together
    check "a home serves one architecture" refuses_a_home_with_both "$build"
    save_logs
}

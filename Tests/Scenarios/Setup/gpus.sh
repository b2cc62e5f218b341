# shellcheck shell=bash
# The case of Scripts/lib/checks/cluster-test for hosts with NVIDIA's driver alone: gpu1 is root's, gpu2 is rootless, and
# gpu3 has no GPU. Sourced, not run.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; Scripts/lib/lab.sh sets the variables.

# add_gpus HOST CARD...: installs the stand-in for the driver, with harmless device nodes.
add_gpus() {
    install "$root/Tests/Scenarios/Setup/nvidia-smi" "$lab/$1/usr/bin/"
    on "$1" sh -ec 'mkdir /usr/share/gpus; printf "%s\n" "$@" >/usr/share/gpus/cards
        for name in ctl -uvm $(cut -d"|" -f1 /usr/share/gpus/cards); do mknod -m 666 /dev/nvidia$name c 1 3; done' sh "${@:2}"
}

# driver_says HOST FILE LINE
driver_says() { echo "$3" >"$lab/$1/usr/share/gpus/$2"; }

finds_gpus() {
    local a100='NVIDIA A100-SXM4-80GB|81920 MiB|2048 MiB|40 %'
    add_gpus gpu1 "3|$a100" "2|$a100" "1|$a100" "0|$a100" '4|Quadro P400|2048 MiB|[N/A]|[Not Supported]'
    add_gpus gpu2 '1|NVIDIA GeForce RTX 4090|24564 MiB|N/A|[Not Supported]' '0|NVIDIA GeForce RTX 4090|24564 MiB|[N/A]|N/A'
    printf 'hosts = ["root@gpu1", "gpu2", "root@gpu3"]\n[options]\nallow-host-network = true\ncpus = 8\n' | laptop tee gpus.toml
    says 0 'gpu1: GPUs: the cards differ.* the P400' cluster up -f gpus.toml
    said_times 1 'gpu2 +up .* 2 × RTX 4090 24G'
    says 0 'gpu1 +up .* 4 × A100 80G  ' laptop sh -c "$(grep -o 'client cluster up gpu1 --set exclude[^)]*' <<<"$said")" </dev/null
    says 0 'GPU 0 +A100: a task saw just this one .GPU-00000003' on gpu1 /opt/magpie/current/daemon doctor
    said_times 4 'saw just this one'
    says 0 'GPU 1 +RTX 4090: a task saw just this one .GPU-00000000' laptop ssh -n gpu2 .local/bin/daemon doctor
}

gives_models() {
    prints '/dev/nvidia-uvm /dev/nvidia2 /dev/nvidia3 /dev/nvidiactl' client run --gpus a100:2 sh -c 'echo /dev/nvidia*'
    says 3 'failed on node gpu2, GPU 0$' client run --gpus RTX_4090:1 sh -c 'nvidia-smi -L; exit 3'
    said_times 1 'UUID: GPU-'
    prints '/dev/nvidia*' client run --constraint @node=gpu1 sh -c 'echo /dev/nvidia*'
    waits_because 'a model that the nodes have: a100, rtx4090' --gpus h100:1 true
    client cancel "$task"
}

shows_use() {
    local task
    task=$(client run -d --gpus a100:2 sleep 600)
    await "stats has the GPUs" says 0 ' 40% +4.0 GiB$' client -N ssh://root@gpu3 stats
    sed -i 's/2048 MiB|40/3072 MiB|40/' "$lab/gpu1/usr/share/gpus/cards"
    await "a new reading shows" says 0 "^gpu1 +[0-3] +A100 +3G/80G +40% +task $task" client -N ssh://gpu2 nodes --gpus
    says 0 '^gpu2 +1 +RTX 4090 +-/2[0-9.]+G +- +-' client nodes --gpus
    says 0 '^gpu1 +[0-3] +A100 +3G/80G +40% +task' client top
    says 0 '^magpie_gpu_use_ratio.gpu="0",model="A100". 0.4' curl -s --unix-socket "$lab/gpu1/var/lib/magpie/api.sock" localhost/metrics
    client cancel "$task"
    await "its use is kept" says 0 '40% use on average, 6.0 GiB at peak' client status "$task"
}

spares_filled_cards() {
    driver_says gpu2 1 '1|C|/usr/bin/python3|20000 MiB'
    driver_says gpu2 0 '1|G|/usr/lib/xorg/Xorg|9000 MiB'
    await "the card is busy" says 0 'gpu2 +0 .* busy: .*python3 .PID 1.' client nodes --gpus
    client run --gpus rtx4090:1 --array 1-4 test -e /dev/nvidia0
    waits_because 'GPU 0: .*python3 .PID 1.' --gpus rtx4090:2 true
    driver_says gpu2 1 '1|C|/usr/bin/python3|2000 MiB'
    client wait "$task"
}

names_holders() {
    local holder
    sed -i 's/MiB|40 %/MiB|0 %/' "$lab/gpu1/usr/share/gpus/cards"
    holder=$(client run -d --gpus a100:4 sleep 600)
    await "the cards are taken" says 0 "task $holder of root" client nodes --gpus
    waits_because . --gpus a100:1 true
    await "why says so" says 0 'GPUs are held by root .task .* on gpu1, idle for 1m' client -N ssh://root@gpu3 why "$task"
    says 0 'of root, idle for 1m' client top
    client cancel "$holder"
    client wait "$task"
}

names_removed_card() {
    cluster down root@gpu1
    cp "$lab"/gpu1/usr/share/gpus/cards{,.all}
    sed -i '$d' "$lab/gpu1/usr/share/gpus/cards"
    cluster up root@gpu1 || true
    await_problem 'gpu1 has fewer GPUs than before: 4 of 5'
    client -N ssh://root@gpu3 nodes accept gpu1
    await "all is well" client health
    mv "$lab"/gpu1/usr/share/gpus/cards{.all,}
}

avoids_bad_places() {
    says 1 'failed on: gpu1 GPU 2 \(([3-5]) of \1 there\)$' client run --gpus a100:1 --array 1-18 sh -c '! test -e /dev/nvidia1 && sleep 1'
    says 1 'failed on: gpu3 \(([3-8]) of \1 there\)$' client run --cpus 4 --best-effort --array 1-24 sh -c 'test $MAGPIE_NODE_NAME != gpu3 && sleep 1'
    says 1 'failed: 60 failed' client run --gpus 1 --array 1-60 false
}

offers() { client nodes -o json | jq --exit-status ".[] | select(.name == \"$1\") | .resources.gpu.total == $2"; }

names_driver_faults() {
    driver_says gpu1 state 'old 2'
    driver_says gpu2 state 'lost 1'
    await_problem 'node gpu1 has lost GPU 1$'
    await_problem 'node gpu2 has lost GPU 0$'
    offers gpu1 3
    offers gpu2 1
    driver_says gpu1 state ''
    driver_says gpu2 state mismatch
    await_problem 'gpu2 cannot use its GPUs'
    waits_because 'reboot gpu2' --gpus rtx4090:1 true
    says 0 'reboot gpu2' client why "$task"
    client run --constraint @node=gpu2 true
    driver_says gpu2 1 '1|C|/usr/bin/python3|20000 MiB'
    driver_says gpu2 state ''
    client wait "$task"
    driver_says gpu2 state hang
    await_problem 'gpu2 gets no answer from its GPU driver: nvidia-smi hangs'
    client run --gpus rtx4090:1 --array 1-4 test -e /dev/nvidia0
    offers gpu1 4
    driver_says gpu2 state ''
}

awaits_slow_driver() {
    local minor
    cluster down root@gpu1
    for minor in 1 2 3; do driver_says gpu1 $minor '1|C|/usr/bin/python3|80000 MiB'; done
    driver_says gpu1 state hang
    task=$(client run -d --gpus 1 --constraint @node=gpu1 test -e /dev/nvidia0)
    cluster up root@gpu1 --set exclude-gpu=
    await "the task waits" says 0 'gpu1 is waiting for nvidia-smi' client status "$task"
    client run --constraint @node=gpu1 true
    prints queued jq -r .state <(client status -o json "$task")
    driver_says gpu1 4 '1|C|/usr/bin/python3|2000 MiB'
    driver_says gpu1 state ''
    client wait "$task"
    rm "$lab/gpu1/usr/share/gpus/"[1-4]
}

names_missing_uvm() {
    on gpu1 rm /dev/nvidia-uvm
    await_problem 'gpu1 lacks /dev/nvidia-uvm'
    says 0 '^warning +GPUs +the node lacks /dev/nvidia-uvm' on gpu1 /opt/magpie/current/daemon doctor
    install <(echo '#!/bin/sh') "$lab/gpu1/usr/sbin/modprobe"
    install <(printf '#!/bin/sh\n[ "$*" = "-u -c0" ] && mknod -m 666 /dev/nvidia-uvm c 1 3\n') "$lab/gpu1/usr/bin/nvidia-modprobe"
    paste_on gpu1
    await "the problem ends" client health
}

outlives_old_spec() {
    local host
    for host in gpu1 gpu2; do
        install -D -m 644 /dev/stdin "$lab/$host/etc/cdi/nvidia.yaml" <<'END'
cdiVersion: 0.5.0
kind: nvidia.com/gpu
devices: [{name: only, containerEdits: {deviceNodes: [{path: /dev/nvidia0}]}}]
containerEdits:
  mounts:
  - {hostPath: /usr/lib/libcuda.so.535.54, containerPath: /usr/lib/libcuda.so.535.54, options: [ro, bind]}
  - {hostPath: /run/nvidia-persistenced/socket, containerPath: /run/nvidia-persistenced/socket}
  hooks: [{hookName: createContainer, path: /usr/bin/false, args: [nvidia-cdi-hook, update-ldcache]}]
END
    done
    await_problem 'nodes gpu1, gpu2 .* the CDI spec /etc/cdi/nvidia.yaml'
    for host in gpu1 gpu2; do
        says 1 '^/dev/nvidia-uvm /dev/nvidia0 /dev/nvidiactl$' client run --gpus 1 --constraint "@node=$host" sh -c 'echo /dev/nvidia*; false'
        [[ $said != *ldcache* ]]
    done
}

is_like_the_host() {
    local host
    for host in laptop "${three[@]}"; do
        on "$host" sh -ec 'install -D /usr/bin/echo /usr/local/cuda/bin/nvcc; echo NCCL_DEBUG=WARN >/etc/nccl.conf
            mkdir /dev/infiniband; mknod -m 666 /dev/infiniband/uverbs0 c 1 3; mknod -m 600 /dev/infiniband/umad0 c 1 3'
    done
    prints found laptop sh -c 'mkdir -p cuda; cd cuda; PATH=/usr/local/cuda/bin:$PATH client run --here --without-env nvcc found </dev/null'
    says 0 . client run --nodes 3 sh -c 'echo $(cat /etc/nccl.conf) $(realpath -e /var/run) /dev/infiniband/* $(ulimit -Sl) $(ulimit -Hl)'
    said_times 3 'NCCL_DEBUG=WARN /run /dev/infiniband/uverbs0 (\w+) \1$'
    laptop sh -ec 'cd cuda; python3 -m venv --without-pip .venv
        install -D /dev/null "$(echo .venv/lib/*/site-packages)/torch/lib/libtorch_cuda.so"'
    says 0 'add --gpus 1' laptop sh -c 'cd cuda; client run --here .venv/bin/python -c pass </dev/null'
}

# AMD's devices are open to the group render alone.
keeps_groups() {
    cluster down gpu2
    on gpu2 sh -ec 'groupadd render; gpasswd -a lab render; mknod -m 660 /dev/kfd c 1 3; chgrp render /dev/kfd; rm /etc/cdi/*
        echo "{cdiVersion: 0.5.0, kind: amd.com/gpu, devices: [{name: a, containerEdits: {deviceNodes: [{path: /dev/kfd}]}}]}" >/etc/cdi/amd.yaml
        echo lab:200000:65536 | tee /etc/subuid /etc/subgid'
    rm -r "$lab/gpu1/etc/cdi"
    cluster up
    client run --gpus 1 --constraint @node=gpu2 sh -c ': >/dev/kfd'
}

case_gpus() {
    check "the driver alone gives a node its GPUs, and doctor sees each in a task" finds_gpus
    check "a task gets the model that it asks for, and no other card" gives_models
    check "stats, nodes, top, the metrics and status show the use" shows_use
    check "a card that a colleague has filled goes to no task" spares_filled_cards
    check "why and top say who holds a GPU, and since when it idles" names_holders
    check "a sweep avoids a bad GPU and a bad node, and names them" avoids_bad_places
    check "health names a lost card, and a driver that fails or hangs" names_driver_faults
    check "health names a card that is gone after a restart, until that is accepted" names_removed_card
    check "GPU tasks wait for the driver's first answer, and others do not" awaits_slow_driver
    check "health and doctor name a missing /dev/nvidia-uvm, and its cure" names_missing_uvm
    check "an outdated spec is named, and tasks without an image run" outlives_old_spec
    check "tasks find nvcc, NCCL's settings and RDMA, and PyTorch gets a hint" is_like_the_host
    check "a rootless task has its user's groups" keeps_groups
    check "down leaves nothing" deletes_all
}

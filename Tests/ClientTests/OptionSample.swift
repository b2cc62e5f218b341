import Testing

/// One sample task submission, as request JSON, wire bytes, response JSON and status text.
struct OptionSample: CustomTestStringConvertible, Sendable {
    let testDescription: String
    /// The spec in a request, as JSON.
    let request: String
    /// The spec's encoding on the wire and on disk, in base 64.
    let wire: String
    /// The spec as the API shows it, with sorted keys.
    let shown: String
    /// What `client status` prints for the sample's options.
    let line: String

    /// Samples that together set every task option; no single one can, as some options conflict.
    ///
    /// They were recorded from released code, so never change one. Add a sample for a new option.
    static let all = [
        OptionSample(
            testDescription: "defaults",
            request: #"""
                {"command":["true"]}
                """#,
            wire: #"""
                IAEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEH
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "network":"none","on_partition":"rerun","pids":4096,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run true
                """#),
        OptionSample(
            testDescription: "image with every option that it allows",
            request: #"""
                {"command":["-x","a b"],"name":"nightly","labels":["team=x","run=7"],\#
                "environment":["A=1","B="],"workdir":"/tmp","image":"tools:2","cpus":1.5,\#
                "memory":3221225472,"pids":17,"volumes":["/data:/mnt:ro","/a:/b"],\#
                "restart":"on-failure:3","max_attempts":4,"on_partition":"wait",\#
                "retain_seconds":86400,"timeout_seconds":90.5,"grace_seconds":2,\#
                "constraints":["zone=a"],"user":"1000:5","hostname":"box",\#
                "entrypoint":["/init"],"stop_signal":"INT","network":"host","tmpfs":["/a",\#
                "/b:size=8K"],"read_only":true,"cap_add":["net_raw","CHOWN"],\#
                "cap_drop":["all"],"ulimits":["nofile=5:unlimited"],"shm_size":1048576,\#
                "disk":5000001,"best_effort":true,"terminal":{"rows":24,"columns":80}}
                """#,
            wire: #"""
                /AEBCAICLXgDYSBiAggCA0E9MQJCPQMFBC90bXAFB9wLgICAgAwGAREHFAIFL2RhdGEEL21udAEC\#
                L2ECL2IACAICAwkBAQoGgKTDo6IFCwWA0KzzDgwIAQZ6b25lPWENB4CA+JSSpScOAQQUBwYxMDAw\#
                OjUWBANib3gaAQQcAQEeCgICL2EAAi9igEAgAQEiBQEDQUxMJBcCCUNBUF9DSE9XTgtDQVBfTkVU\#
                X1JBVyYNAQcF////////////ASgDgIBAKgTBlrECKwEBLgIYUDQHAQUvaW5pdDYJB3Rvb2xzOjIA\#
                NwgHbmlnaHRseTkOAgZ0ZWFtPXgFcnVuPTc=
                """#,
            shown: #"""
                {"best_effort":true,"cap_add":["CAP_CHOWN","CAP_NET_RAW"],"cap_drop":["ALL"],\#
                "command":["-x","a b"],"constraints":["zone=a"],"cpus":1.5,"disk":5000001,\#
                "entrypoint":["/init"],"environment":["A=1","B="],"grace_seconds":2,\#
                "hostname":"box","image":"tools:2","labels":["team=x","run=7"],\#
                "max_attempts":4,"memory":3221225472,"name":"nightly","network":"host",\#
                "on_partition":"wait","pids":17,"read_only":true,"restart":"on-failure:3",\#
                "retain_seconds":86400,"shm_size":1048576,"stop_signal":"2",\#
                "terminal":{"columns":80,"rows":24},"timeout_seconds":90.5,"tmpfs":["/a",\#
                "/b:size=8192"],"ulimits":["nofile=5:unlimited"],"user":"1000:5",\#
                "volumes":["/data:/mnt:ro","/a:/b"],"workdir":"/tmp"}
                """#,
            line: #"""
                client run --name nightly --label team=x --label run=7 -t --cpus 1.5 --memory \#
                3G --pids 17 --image tools:2 --env A=1 --env B= --workdir /tmp --volume \#
                /data:/mnt:ro --volume /a:/b --restart on-failure:3 --max-attempts 4 \#
                --on-partition wait --retain 86400s --timeout 90.5s --grace 2s --constraint \#
                zone=a --user 1000:5 --hostname box --entrypoint /init --stop-signal 2 \#
                --network host --tmpfs /a --tmpfs /b:size=8192 --read-only --cap-drop ALL \#
                --cap-add CAP_CHOWN --cap-add CAP_NET_RAW --ulimit nofile=5:unlimited \#
                --shm-size 1M --disk 5000001 --best-effort -- -x 'a b'
                """#),
        OptionSample(
            testDescription: "directory, input and user namespace",
            request: #"""
                {"command":["sh"],"name":"shell","rootfs":"/srv/root","memory":67108864,\#
                "stdin":true,"terminal":{"rows":24,"columns":80},"tmpfs":["/a"],"userns":true,\#
                "read_only":true}
                """#,
            wire: #"""
                RgEEAQJzaAQKCS9zcnYvcm9vdAUFZICAgCAGAoAECAEACwWAkN/ASh4FAQIvYQAgAQEsAQEuAhhQ\#
                MAEBNwYFc2hlbGw7AQU=
                """#,
            shown: #"""
                {"command":["sh"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "name":"shell","network":"none","on_partition":"rerun","pids":4096,\#
                "read_only":true,"restart":"never","rootfs":"/srv/root","stdin":true,\#
                "terminal":{"columns":80,"rows":24},"tmpfs":["/a"],"unnamed_limits":["cpus",\#
                "pids"],"userns":true}
                """#,
            line: #"""
                client run --name shell -i -t --memory 64M --rootfs /srv/root --tmpfs /a \#
                --userns --read-only sh
                """#),
        OptionSample(
            testDescription: "the client",
            request: #"{"command":["sh"],"memory":67108864,"restart":"never","with_client":true}"#,
            wire: "IQEEAQJzaAUFZICAgCAGAoAECAEACwWAkN/ASjsBBWABAQ==",
            shown: #"""
                {"command":["sh"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "network":"none","on_partition":"rerun","pids":4096,"restart":"never",\#
                "unnamed_limits":["cpus","pids"],"with_client":true}
                """#,
            line: "client run --memory 64M --restart never --with-client sh"),
        OptionSample(
            testDescription: "defaults spelled out",
            request: #"""
                {"command":[],"image":"tools","entrypoint":[""],"labels":[],"read_only":false,\#
                "network":"none","restart":"on-node-loss","on_partition":"rerun",\#
                "grace_seconds":10}
                """#,
            wire: #"""
                KwUFZICAgCAGAoAECAEBCwWAkN/ASjQBADYODHRvb2xzOmxhdGVzdAA7AQc=
                """#,
            shown: #"""
                {"command":[],"cpus":0.1,"entrypoint":[],"grace_seconds":10,\#
                "image":"tools:latest","memory":67108864,"network":"none",\#
                "on_partition":"rerun","pids":4096,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --image tools:latest --entrypoint ''
                """#),
        OptionSample(
            testDescription: "start time",
            request: #"""
                {"command":["true"],"not_before":"2027-01-31T22:00:00+01:00"}
                """#,
            wire: #"""
                KAEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHRAaAsuHY7Wg=
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "network":"none","not_before":"2027-01-31T21:00:00.000Z",\#
                "on_partition":"rerun","pids":4096,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --at 2027-01-31T21:00:00.000Z true
                """#),
        OptionSample(
            testDescription: "GPUs and a licence",
            request: #"""
                {"command":["true"],"resources":["licence=1"],"gpus":2}
                """#,
            wire: #"""
                MQEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHQg8CA2dwdQIHbGljZW5jZQE=
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"gpus":2,"grace_seconds":10,"memory":67108864,\#
                "network":"none","on_partition":"rerun","pids":4096,"resources":["licence=1"],\#
                "restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --gpus 2 --resource licence=1 true
                """#),
        OptionSample(
            testDescription: "a part of a GPU",
            request: #"""
                {"command":["true"],"gpu_memory":8589934592}
                """#,
            wire: #"""
                JQEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHjAECgEA=
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"gpu_memory":8589934592,"grace_seconds":10,\#
                "memory":67108864,"network":"none","on_partition":"rerun","pids":4096,\#
                "restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --gpu-memory 8G true
                """#),
        OptionSample(
            testDescription: "an architecture",
            request: #"""
                {"command":["true"],"arch":"arm64","local_arch":"aarch64","local_programs":"x86_64"}
                """#,
            wire: "LgEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHlQEBAZYBAgEBlwECAQA=",
            shown: #"""
                {"arch":"aarch64","command":["true"],"cpus":0.1,"grace_seconds":10,\#
                "local_arch":"aarch64","local_programs":"x86_64","memory":67108864,\#
                "network":"none","on_partition":"rerun","pids":4096,\#
                "restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --arch aarch64 true"),
        OptionSample(
            testDescription: "a low priority",
            request: #"""
                {"command":["true"],"priority":-5}
                """#,
            wire: #"""
                IwEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHQwEJ
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "network":"none","on_partition":"rerun","pids":4096,"priority":-5,\#
                "restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --priority -5 true
                """#),
        OptionSample(
            testDescription: "a preemptible task",
            request: #"""
                {"command":["true"],"priority":-5,"preemptible":true}
                """#,
            wire: #"""
                JgEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHQwEJVAEB
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "network":"none","on_partition":"rerun","pids":4096,"preemptible":true,\#
                "priority":-5,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --priority -5 --preemptible true
                """#),
        OptionSample(
            testDescription: "a patience",
            request: #"{"command":["true"],"patience_seconds":90}"#,
            wire: "KwEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHcgEBcwaAkNjGngU=",
            shown: #"""
                {"command":["true"],"cpus":0.1,"grace_seconds":10,"memory":67108864,\#
                "network":"none","on_partition":"pause","patience_seconds":90,"pids":4096,\#
                "restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --patience 90s true"),
        OptionSample(
            testDescription: "several nodes",
            request: #"""
                {"command":["true"],"nodes":4,"launcher":true}
                """#,
            wire: #"""
                KAEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKHAEBOwEHWgMEAQA=
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"grace_seconds":10,"launcher":true,\#
                "memory":67108864,"network":"host","nodes":4,"on_partition":"rerun","pids":4096,\#
                "restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --nodes 4 --launcher true
                """#),
        OptionSample(
            testDescription: "download patterns",
            request: #"""
                {"command":["true"],"files":{"download":["out/*.csv"]}}
                """#,
            wire: #"""
                LwEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPA0AAQlvdXQvKi5jc3YA
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"files":{"download":["out/*.csv"]},\#
                "grace_seconds":10,"memory":67108864,"network":"none","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --download 'out/*.csv' true
                """#),
        OptionSample(
            testDescription: "checkpoints",
            request: #"""
                {"command":["true"],"checkpoint":"/work/out/./ckpt/","checkpoint_every_seconds":600}
                """#,
            wire: #"""
                OAEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABQEQhvdXQvY2twdIDAy6z2IgAA
                """#,
            shown: #"""
                {"checkpoint":"out/ckpt","checkpoint_every_seconds":600,"command":["true"],\#
                "cpus":0.1,"files":{},"grace_seconds":10,"memory":67108864,"network":"none",\#
                "on_partition":"rerun","pids":4096,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --checkpoint out/ckpt --checkpoint-every 600s true
                """#),
        OptionSample(
            testDescription: "several checkpoint folders",
            request: #"""
                {"command":["true"],"checkpoint":"ckpt","checkpoint_every_seconds":600,\#
                "more_checkpoints":["out/","/work/ckpt","/work"]}
                """#,
            wire: #"""
                PQEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABcFgADBGNrcHQDb3V0AS4AgMDLrPYiAAA=
                """#,
            shown: #"""
                {"checkpoint":"ckpt","checkpoint_every_seconds":600,"command":["true"],\#
                "cpus":0.1,"files":{},"grace_seconds":10,"memory":67108864,\#
                "more_checkpoints":["out","."],"network":"none",\#
                "on_partition":"rerun","pids":4096,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --checkpoint ckpt --checkpoint-every 600s --checkpoint out --checkpoint . true
                """#),
        OptionSample(
            testDescription: "a local folder",
            request: #"""
                {"command":["true"],"files":{},"local_paths":["/p"],"delete":true,\#
                "local_home":"/h","local_variables":["A=1"]}
                """#,
            wire: #"""
                OgEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABdBAECL3BeAQFfAwIvaGEFAQNBPTE=
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"delete":true,"files":{},"grace_seconds":10,\#
                "local_home":"/h","local_paths":["/p"],"local_variables":["A=1"],\#
                "memory":67108864,"network":"none","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --delete --here true
                """#),
        OptionSample(
            testDescription: "a project at its own path",
            request: #"""
                {"command":["true"],"files":{},"local_paths":["/p"],"delete":true,\#
                "local_home":"/h","at_home":true,"home_paths":["d"],"home_link":"/l",\#
                "cache_generation":2,"local_commit":"ab","local_changes":true}
                """#,
            wire: #"""
                TgEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABdBAECL3BeAQFfAwIvaHwBAX4D\#
                AQFkfwMCL2yBAQECgwEDAmFihQEBAQ==
                """#,
            shown: #"""
                {"at_home":true,"cache_generation":2,"command":["true"],"cpus":0.1,"delete":true,\#
                "files":{},"grace_seconds":10,"home_link":"/l","home_paths":["d"],\#
                "local_changes":true,"local_commit":"ab","local_home":"/h","local_paths":["/p"],\#
                "memory":67108864,"network":"none","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --delete --here true"),
        OptionSample(
            testDescription: "a watched home, and a path outside it",
            request: #"""
                {"command":["true"],"files":{},"local_paths":["/p"],"delete":true,\#
                "local_home":"/h","at_home":true,"home_paths":["d"],"home_link":"/l",\#
                "cache_generation":2,"local_commit":"ab","local_changes":true,\#
                "local_watched":["."],"outside_paths":["/s"]}
                """#,
            wire: #"""
                WwEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABdBAECL3BeAQFfAwIvaHwBAX4D\#
                AQFkfwMCL2yBAQECgwEDAmFihQEBAZEBAwEBLpoBBAECL3M=
                """#,
            shown: #"""
                {"at_home":true,"cache_generation":2,"command":["true"],"cpus":0.1,"delete":true,\#
                "files":{},"grace_seconds":10,"home_link":"/l","home_paths":["d"],\#
                "local_changes":true,"local_commit":"ab","local_home":"/h","local_paths":["/p"],\#
                "local_watched":["."],"memory":67108864,"network":"none","on_partition":"rerun",\#
                "outside_paths":["/s"],"pids":4096,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --delete --here true"),
        OptionSample(
            testDescription: "the index as an argument",
            request: #"{"command":["echo","{}"],"array":{"indices":"1-2"},"index_argument":true}"#,
            wire: "MwEJAgRlY2hvAnt9BQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPgsBAQEBAAABgCDoB3ABAQ==",
            shown: #"""
                {"array":{"chunk":1,"indices":"1-2","max_failures":1000,"max_parallel":4096},\#
                "command":["echo","{}"],"cpus":0.1,"grace_seconds":10,"index_argument":true,\#
                "memory":67108864,"network":"none","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --array 1-2 echo '{}'"),
        OptionSample(
            testDescription: "a grid, with the options as they were typed",
            request: #"""
                {"command":["echo","$a"],"array":{"indices":"1-2"},"grid":["a=1-2"],\#
                "replace_in_words":true,"local_folder":"/p","local_options":["--no-project"]}
                """#,
            wire: #"""
                UQEJAgRlY2hvAiRhBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPgsBAQEBAAAB\#
                gCDoB3gBAXkDAi9wegcBBWE9MS0yew4BDC0tbm8tcHJvamVjdA==
                """#,
            shown: #"""
                {"array":{"chunk":1,"indices":"1-2","max_failures":1000,"max_parallel":4096},\#
                "command":["echo","$a"],"cpus":0.1,"grace_seconds":10,"grid":["a=1-2"],\#
                "local_folder":"/p","local_options":["--no-project"],\#
                "memory":67108864,"network":"none","on_partition":"rerun","pids":4096,\#
                "replace_in_words":true,"restart":"on-node-loss",\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --grid a=1-2 --no-project --array 1-2 echo '$a'"),
        OptionSample(
            testDescription: "array with dependencies",
            request: #"""
                {"command":["true"],"array":{"indices":"7,1-5:2","chunk":2,"max_parallel":3,\#
                "max_failures":4},"dependencies":[{"task":"01900000-0000-7000-8000-000000000001",\#
                "condition":"any"},{"task":"01900000-0000-7000-8000-000000000002","upload":"out"}]}
                """#,
            wire: #"""
                XQEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAAA+CQEBAQMBAAIDBEArAgGQAAAA\#
                AHAAgAAAAAAAAAEAAgABkAAAAABwAIAAAAAAAAACAAEBA291dA==
                """#,
            shown: #"""
                {"array":{"chunk":2,"indices":"1-7:2","max_failures":4,"max_parallel":3},\#
                "command":["true"],"cpus":0.1,"dependencies":[{"condition":"any",\#
                "task":"01900000-0000-7000-8000-000000000001"},{"condition":"success",\#
                "task":"01900000-0000-7000-8000-000000000002","upload":"out"}],"files":{},\#
                "grace_seconds":10,"memory":67108864,"network":"none","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --array 1-7:2 --chunk 2 --max-parallel 3 --max-failures 4 \#
                --after-any 01900000-0000-7000-8000-000000000001 \#
                --upload-from 01900000-0000-7000-8000-000000000002:out true
                """#),
        OptionSample(
            testDescription: "a data set",
            request: #"""
                {"command":["true"],"data":["pets@3f2a:data"]}
                """#,
            wire: #"""
                PwEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAACGARcBBHBl\#
                dHMEM2YyYQovd29yay9kYXRhAA==
                """#,
            shown: #"""
                {"command":["true"],"cpus":0.1,"data":["pets@3f2a:/work/data"],"files":{},\#
                "grace_seconds":10,"memory":67108864,"network":"none","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: #"""
                client run --data pets@3f2a:/work/data true
                """#),
        OptionSample(
            testDescription: "held, first, and with messages",
            request: #"""
                {"command":["true"],"first":true,"hold":true,"notify":"FAIL,start"}
                """#,
            wire: "LAEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHiAEBAYkBAQCLAQEF",
            shown: #"""
                {"command":["true"],"cpus":0.1,"first":true,"grace_seconds":10,"hold":true,\#
                "memory":67108864,"network":"none","notify":"start,fail","on_partition":"rerun",\#
                "pids":4096,"restart":"on-node-loss","unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --first --hold --notify start,fail true"),
        OptionSample(
            testDescription: "sync",
            request: #"{"command":["true"],"sync":true}"#,
            wire: "NgEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABcCwAAAYDgpZa7EQAAkgEBAQ==",
            shown: #"""
                {"checkpoint_every_seconds":300,"command":["true"],"cpus":0.1,"desk":true,"files":{},\#
                "grace_seconds":10,"memory":67108864,"network":"none","on_partition":"rerun","pids":4096,\#
                "restart":"on-node-loss","sync":true,"unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --sync --here true"),
        OptionSample(
            testDescription: "checkpoints with outputs, in a sequence",
            request:
                #"{"command":["true"],"checkpoint":"ck","checkpoint_outputs":true,"sequence":true}"#,
            wire:
                "OgEGAQR0cnVlBQVkgICAIAYCgAQIAQELBYCQ38BKOwEHPAMAAABQCwJja4DgpZa7EQAAlAEBAZsBAQE=",
            shown: #"""
                {"checkpoint":"ck","checkpoint_every_seconds":300,"checkpoint_outputs":true,"command":["true"],\#
                "cpus":0.1,"files":{},"grace_seconds":10,"memory":67108864,"network":"none",\#
                "on_partition":"rerun","pids":4096,"restart":"on-node-loss","sequence":true,\#
                "unnamed_limits":["cpus","memory","pids"]}
                """#,
            line: "client run --checkpoint ck true"),
    ]

    /// The properties of the released OpenAPI schema `Spec`, without their descriptions.
    static let releasedSchema = #"""
        {"command":{"type":"array","items":{"type":"string"}},"name":{"type":"string",\#
        "maxLength":63},"labels":{"type":"array","maxItems":64,\#
        "items":{"type":"string","maxLength":255}},"environment":{"type":"array",\#
        "items":{"type":"string"}},"workdir":{"type":"string"},\#
        "rootfs":{"type":"string"},"cpus":{"type":"number"},\#
        "memory":{"type":"integer"},"pids":{"type":"integer"},\#
        "unnamed_limits":{"type":"array","items":{"type":"string","enum":["cpus",\#
        "memory","pids"]}},"volumes":{"type":"array","items":{"type":"string"}},\#
        "restart":{"type":"string"},"on_partition":{"type":"string","enum":["rerun",\#
        "wait"]},"timeout_seconds":{"type":"number"},\#
        "grace_seconds":{"type":"number"},"constraints":{"type":"array",\#
        "items":{"type":"string"}},"max_attempts":{"type":"integer","minimum":1},\#
        "retain_seconds":{"type":"number","minimum":0},"user":{"type":"string"},\#
        "hostname":{"type":"string","maxLength":64},"stop_signal":{"type":"string"},\#
        "network":{"type":"string","enum":["none","outbound","host"]},"tmpfs":{"type":"array",\#
        "items":{"type":"string"}},"read_only":{"type":"boolean"},\#
        "cap_add":{"type":"array","items":{"type":"string"}},\#
        "cap_drop":{"type":"array","items":{"type":"string"}},\#
        "ulimits":{"type":"array","items":{"type":"string"}},\#
        "shm_size":{"type":"integer"},"disk":{"type":"integer"},\#
        "best_effort":{"type":"boolean"},"stdin":{"type":"boolean"},\#
        "terminal":{"$ref":"#/components/schemas/Terminal"},"image":{"type":"string"},\#
        "entrypoint":{"type":"array","items":{"type":"string"}},\#
        "userns":{"type":"boolean"}}
        """#
}

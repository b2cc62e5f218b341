import Foundation
import TestSupport
import Testing

/// Tests client commands that are run inside a project, with a real daemon.
@Suite(
    .sharesCore, .needsContainers, .needs("git"), .needs("python3"), .needs("script"),
    .needs("slirp4netns"), .timeLimit(.minutes(30)))
struct ProjectTests {
    @Test func `files behave as in a local run`() async throws { try await play(Self.files) }

    @Test func `variables, defaults and arrays work as typed`() async throws {
        try await play(Self.settings)
    }

    @Test func `each kind of hint works as printed`() async throws { try await play(Self.hints) }

    private func play(_ scenarios: [FileScenario]) async throws {
        try await TestCluster.run(of: 1, options: ["--allow-outbound-network"]) { cluster in
            let image = try await ImageTree(at: cluster.folder.appendingPathComponent("image"))
            try #require(
                try await cluster.nodes[0].client("image", "import", image.folder.path, "box").code
                    == 0)
            for (index, scenario) in scenarios.enumerated() {
                let shell = UserShell(
                    folder: cluster.folder.appendingPathComponent("user\(index)"),
                    node: cluster.nodes[0])
                do {
                    try await shell.run(Self.prelude + scenario.script)
                } catch {
                    Issue.record("\(scenario.name): \(error)")
                }
            }
        }
    }

    /// Creates a project, and defines shell helpers.
    ///
    /// `pasted [WORDS]` runs the command that the client's last message suggests after WORDS.
    /// `quiet` checks that the client printed only progress messages.
    private static let prelude = #"""
        pasted() {
            hint=$(tr -d '\r' <"$OWN/errors" | sed -n "s/.*${1:-for example: }//p" | tail -n 1)
            [ -n "$hint" ] && sh -c "$hint"
        }
        quiet() { ! grep -viE 'waiting|queued|uploading|downloading|copying' "$OWN/errors"; }
        for name in $(env | grep -oE '^[A-Za-z_0-9]+=' | grep -vE '^(PATH|PWD|OWN|LC_|XDG_|MAGPIE_)'); do
            unset "${name%=}"
        done 2>/dev/null
        export HOME=$OWN
        git config --global user.name test; git config --global user.email test@example.org
        mkdir project; cd project; mkdir data results node_modules src
        echo 1 >data/a.csv; echo 2 >data/b.csv; echo m >node_modules/m
        printf 'data/\nresults/\nnode_modules/\n' >.gitignore
        git init -q; client init >/dev/null; git add .; git commit -qm first

        """#

    private static let files = [
        FileScenario(
            "ignored data goes, results come back, and a replaced one has a backup",
            #"""
            client init | grep 'Largest:.* data '
            echo good >results/sum
            cd src
            exits 0 client run sh -c 'cat ../data/*.csv ../node_modules/m >../results/sum; pwd >where'
            holds ../results/sum "$(printf '1\n2\nm')"; holds where "$PWD"
            holds ../.magpie/replaced/*/results/sum good
            [ "$(client run --no-project pwd)" = /work ]
            [ "$(client run --with-client client run pwd)" = /work ]
            [ "$(client run --with-client sh -c 'cd ..; client run --here cat data/a.csv')" = 1 ]
            client slurm sbatch -W -o job.txt --wrap ls
            grep -x where job.txt
            """#),
        FileScenario(
            "caches, environments and builds stay, and an excluded folder is empty",
            #"""
            mkdir -p wandb/old build src/__pycache__ env target
            touch build/CMakeCache.txt src/__pycache__/a.pyc env/pyvenv.cfg target/CACHEDIR.TAG
            echo build/ >>.gitignore
            echo 'find wandb build src env target 2>/dev/null | xargs' >list.sh
            [ "$(client run sh list.sh)" = 'wandb build src' ]
            [ "$(client run ls build)" = CMakeCache.txt ]
            client run --dry-run true >"$OWN/errors"
            said 'Stays: +wandb .*magpieignore'; said 'Stays: +build '
            echo 'mkdir wandb/$1; echo $1 >wandb/last' >log.sh
            for run in 1 2; do exits 0 client run sh log.sh $run; quiet; done
            [ "$(ls wandb | xargs)" = '1 2 last old' ]
            """#),
        FileScenario(
            "Git answers without its credentials, and its folder never comes back",
            #"""
            git remote add origin https://me:hunter2@example.org/a.git
            git config http.extraHeader 'Authorization: hunter2'
            git config url.https://hunter2@example.org/.insteadOf gh:
            echo hunter2 | tee .git/credentials .git/FETCH_HEAD >>.git/logs/HEAD
            mkdir -p "$XDG_CONFIG_HOME/git"; echo .idea >"$XDG_CONFIG_HOME/git/ignore"; touch .idea
            git init -q ../lib; git -C ../lib commit -qm lib --allow-empty
            git -c protocol.file.allow=always submodule -q add "$OWN/work/lib" lib
            git -C lib remote set-url origin https://hunter2@example.org/b.git
            ask='git describe --always --dirty; git status -s; git submodule status'
            exits 0 client run sh -c "$ask" >../answer; quiet
            holds ../answer "$(sh -c "$ask")"
            exits 1 client run grep -r 'hunte[r]2' .git
            [ "$(client run git remote get-url origin)" = https://example.org/a.git ]
            exits 125 client run git tag made; said "skipped the task's .git"
            exits 1 client cp @last:.git; exits 125 client run --download .git true
            [ -z "$(git tag)" ]
            git worktree add -q ../other; cd ../other
            [ "$(client run git branch --show-current)" = other ]
            exits 1 client run grep -r 'hunte[r]2' .git
            echo .git >>.magpieignore; exits 1 client run test -e .git
            """#),
        FileScenario(
            "paths in options start in the current folder, and cp puts files in their places",
            #"""
            cd src; echo far >../../far
            client run --upload ../../far --download '*.txt' --download ../results --checkpoint ck \
                sh -c 'test -d ck && cp far a.txt && cp far b && cp far ../results/c'
            holds a.txt far; holds ../results/c far; [ ! -e b ]
            client run -d sh -c 'echo done; echo 1 | tee late >../results/late'
            [ "$(client logs -f @last)" = done ]; client wait @last
            [ "$(client run --id-file ../../id --upload-from @last:late --download none cat late)" = 1 ]
            holds ../../id "$(client status @last -o name)"
            client run -d sh -c 'echo 2 | tee late >../results/late'; client wait @last
            touch -r ../../far ../data/a.csv
            id=$(client status @last -o name); (cd "$OWN"; client run true)
            client cp @last:results/late; holds ../results/late 2; [ ! -e late ]
            cd "$OWN"; exits 0 client cp $id:; holds work/project/src/late 2
            [ "$(grep -c 'dated before' errors)" = 0 ]
            rm -r cache
            exits 1 client cp $id:; said 'name a destination'
            exits 1 client logs @last; said 'submitted no task'
            """#),
        FileScenario(
            "a schedule has the project too",
            #"""
            cd src
            SEED=4 client schedule add in-project --cron @yearly sh -c "echo \$SEED; cat $PWD/../data/a.csv"
            client schedule run-now in-project
            [ "$(client logs -f @last | xargs)" = '4 1' ]
            client schedule remove in-project
            """#),
    ]

    private static let settings = [
        FileScenario(
            "exported variables go, and those that stay are named",
            #"""
            mkdir bin ../far; printf '#!/bin/sh\necho tool\n' >bin/tool; chmod +x bin/tool
            export SEED=31337 URI=file://$PWD/results MAX_TOKENS=5 PATH=$PWD/bin:$OWN/work/far:$PATH
            export HF_TOKEN=hunter2 DB=pg://a:hunter2@db OMP_NUM_THREADS=99 FAR=$OWN/work/far
            export http_proxy=http://127.0.0.1:1 LATIN=$(printf '\351') NCCL_SOCKET_IFNAME=eno1
            exits 0 env 'BASH_FUNC_f%%=() { :; }' client run env >../env
            for name in HF_TOKEN DB OMP_NUM_THREADS FAR http_proxy LATIN NCCL_SOCKET_IFNAME BASH_FUNC_f%%; do
                said " $name \("; [ "$(grep -c "^$name=" ../env)" = 0 ]
            done
            grep -x SEED=31337 ../env; grep -x "URI=$URI" ../env; grep -x MAX_TOKENS=5 ../env
            exits 1 grep work/far ../env
            { client status @last; client status @last -o json; client run --dry-run true; } >../shown
            exits 1 grep -e =31337 -e hunter2 ../shown; grep 'Stays:.*HF_TOKEN' ../shown
            [ "$(client run -e NCCL_SOCKET_IFNAME printenv NCCL_SOCKET_IFNAME)" = eno1 ]
            exits 0 client run tool; quiet; client run "$PWD/bin/tool"
            echo 'echo ${FAR:-default}' >job.sh; exits 0 client run sh job.sh; said 'stay here: FAR '
            exits 1 client run false; said HF_TOKEN
            mv job.sh src/lib.py; exits 0 client run true; said 'stay here: FAR '; rm src/lib.py
            exits 0 env FAR="$OWN/new" client run true; said 'stay here: FAR '
            exits 0 env FAR=/var/tmp/far client run -e FAR --grid o=/var/tmp/r true
            said 'far is outside'; said '/r is outside'
            exits 0 env A='host=a password=b' U=http://localhost:1 client run true
            said 'A \(may be a secret'; said 'U names localhost'
            echo 'env = ["HF_TOKEN", "A=1", "B=1"]' >>magpie.toml
            [ "$(client run -e B=2 sh -c 'echo $HF_TOKEN $A $B')" = 'hunter2 1 2' ]
            exits 0 client run --image box sh -c 'echo ${SEED:-none} $A' >../out
            holds ../out 'none 1'; said 'SEED \(the task has an image'
            """#),
        FileScenario(
            "the file reads the same however it was saved, and an error names its line",
            #"""
            grep -x 'network = "outbound"' magpie.toml; grep -x '# best-effort = true' magpie.toml
            for code in UTF-8 UTF-16; do
                printf '\357\273\277cpus=0.25 # c\r\nmemory = \342\200\23480M\342\200\235' |
                    iconv -f UTF-8 -t $(echo $code | sed s/16/16LE/) >magpie.toml
                client run --memory 90M true
                client status @last | grep -e '--cpus 0.25 --memory 90M'
            done
            last=$(client status @last -o name)
            for line in 'cpus = many' 'cpu = 1' 'with = ["none"]' '[env]' 'memory = "1' 'volume = ["a"]'; do
                printf '# a\n%s\n' "$line" >magpie.toml
                exits 125 client run true; said 'magpie.toml, line 2: '
            done
            [ "$(client status @last -o name)" = $last ]
            chown nobody magpie.toml; exits 0 client run pwd >../out; said 'another user'; holds ../out /work
            cd ..; exits 1 env HOME="$PWD" client init; [ ! -e magpie.toml ]
            """#),
        FileScenario(
            "a path outside the project needs a confirmation in each checkout",
            #"""
            mkdir ../big; echo far >../big/set; ln -s ../big linked
            client init | sed -n 's/.*add to magpie.toml: //p' >../line; cat ../line >>magpie.toml
            cd src; exits 125 client run true; pasted 'run once: '
            [ "$(client run cat ../linked/set)" = far ]
            client run sh -c 'echo new >../linked/set'; holds ../../big/set new
            cp -a .. ../../clone; cd ../../clone; exits 125 client run true
            """#),
        FileScenario(
            "braces are replaced inside words, alone and in chunks",
            #"""
            for chunk in 1 2; do
                printf 'a b\n{}\n' | client run --chunk $chunk --each-line - touch results/{}.$chunk
                [ -e "results/a b.$chunk" ]; [ -e results/{}.$chunk ]
                found=$(client run --chunk $chunk --keep-order --array 1-2 echo -c --seed={} 'x {}' | xargs)
                [ "$found" = '-c --seed=1 x {} -c --seed=2 x {}' ]
            done
            [ "$(client run --array 1 find data/a.csv -exec echo x{} \;)" = xdata/a.csv ]
            [ "$(client run --array 1 python3 -c 'print({})')" = '{}' ]
            [ "$(client run --array 1 echo '{"a":{}}')" = '{"a":{}}' ]
            [ "$(client run --no-project --array 1 echo x{})" = x1 ]
            """#),
        FileScenario(
            "a grid runs the product, and its values stay text",
            #"""
            for options in '--chunk 1' '--chunk 3 --no-project'; do
                client run $options --keep-order --grid 'lr=0.10,$(id) {n}' --grid n=1-2 --grid p=sh -e O=o{n} \
                    {p} -c 'echo "$0|${lr}|$O"' {lr}-{n}-{x} >../out
                holds ../out "$(for lr in 0.10 '$(id) {n}'; do for n in 1 2; do echo "$lr-$n-{x}|$lr|o$n"; done; done)"
            done
            [ "$(client run --keep-order --grid 'l=[6,6],[8,8]' echo {l} | xargs)" = '[6,6] [8,8]' ]
            exits 1 client run --grid a=x,y --grid n=1-2 test {a}{n} != y1; said 'member 3 \(a=y n=1\) failed'
            client status @last | grep 'Values: *3 (a=y n=1)'; client status @last_2 | grep 'Values: *a=x n=2'
            exits 125 client run --grid a=1-2000 --grid b=1-2000 true; said 'more than 1000000'
            exits 125 client run --grid a=1-2 --array 3 true; said 'members are 1 to 2'
            """#),
    ]

    private static let hints = [
        FileScenario(
            "a path that the task lacks is named before the start",
            #"""
            mkdir ../far; echo far | tee ../far/set >../one; echo data/ >>.magpieignore; cd src
            mkdir "$OWN/home"; HOME=$OWN/home
            exits 0 client run -d sort -o "$OWN/run1" ../node_modules/m; said 'will not come back'
            pasted; client wait @last; client cp @last:; holds run1 m
            echo mine >run1; exits 0 client run -e A_KEY=hunter2 sort -o "$OWN/run1" /dev/null
            [ "$(grep -c hunter2 "$OWN/errors")" = 0 ]; if pasted; then false; fi
            (export A_KEY=1; pasted); holds run1 mine; [ -e out1-run1 ]
            exits 0 client run -d cat ../../far/set "$OWN/work/one" ../data/a.csv
            pasted; [ "$(client logs -f @last | xargs)" = 'far far 1' ]
            HOME=$OWN
            echo 'import glob, os; print(len(glob.glob(os.path.expanduser("~/work/far/*"))))' >count.py
            exits 0 client run -d python3 count.py; pasted; [ "$(client logs -f @last)" = 1 ]
            exits 0 client run sed -n /x/p /etc/passwd "$PWD/run1"; quiet
            """#),
        FileScenario(
            "the hints after a failure work as printed",
            #"""
            mkdir ../tools; printf '#!/bin/sh\n' >../tools/mine; chmod +x ../tools/mine
            echo data/ >>.magpieignore; cd src; export PATH=$OWN/work/tools:$PATH A_TOKEN=1
            for line in 'cat ../data/a.csv' 'mi\ne' 'set -u; : $A_TOKEN' 'client nodes' \
                'grep -q tap /proc/net/dev || ! echo Network is unreachable'
            do
                printf '%s\n' "$line" >job.sh
                if client run --network none --name own sh job.sh 2>"$OWN/errors"; then false; fi
                pasted; client status @last | grep -e '--name own'
            done
            exits 127 client run --no-project --here 'cat job.sh | wc -l'
            [ "$(pasted 'syntax use: ')" = 1 ]
            exits 127 client wait "$(client run -d --no-project --upload job.sh 'cat job.sh | wc -l')"
            [ "$(pasted 'syntax use: ')" = 1 ]
            exits 127 env SEED='3 4' client run 'echo $SEED'; [ "$(pasted 'syntax use: ')" = '3 4' ]
            node=$(client run printenv MAGPIE_NODE_NAME)
            exits 125 client run --node $node printenv MAGPIE_NODE_NAME; [ "$(pasted)" = $node ]
            [ "$(seq 5 | client run wc -l)" = 5 ]
            [ "$(seq 5 | client run -i wc -l)" = 5 ]
            seq 2 >rows; [ "$(client run wc -l <rows)" = 2 ]
            [ "$(while read n; do client run wc -l; done <rows | xargs)" = 1 ]
            [ "$(seq 2 | while read n; do client run echo $n; done | xargs)" = '1 2' ]
            """#),
        FileScenario(
            "retry names the changed files, and status and retry print lines that work",
            #"""
            cd src; echo '[ $n = 1 ]' >job.sh
            exits 1 client run --grid n=1-3 --keep-order sh job.sh
            echo 'echo fixed $n' >job.sh; cd "$OWN"
            exits 0 client retry @last; said 'changes to .src/job.sh.;'
            again=$(pasted 'run: '); client wait $again
            [ "$(client logs $again | xargs)" = 'fixed 2 fixed 3' ]
            cd work; echo x >list
            client run --upload project/data:set --each-line list cat set/a.csv
            [ "$(sh -c "$(client status @last | grep '^client run')")" = 1 ]
            """#),
        FileScenario(
            "outside a project, --here names ignored data once, on a terminal",
            #"""
            rm magpie.toml
            exits 0 client run --here true; quiet
            script -qec 'client run --here true' /dev/null </dev/null >"$OWN/errors"; said 'ignores: data, '
            [ "$(script -qec 'client run --here true' /dev/null </dev/null | grep -c init)" = 0 ]
            pasted 'run once: '; [ "$(client run cat data/a.csv)" = 1 ]
            """#),
        FileScenario(
            "the programs and plot settings that it uses of the home folder go, and nothing else",
            #"""
            mkdir -p ~/bin ~/node/bin ~/node/lib "$XDG_CONFIG_HOME/matplotlib"
            printf '#!/bin/sh\nls ~/bin/\n' | tee ~/bin/used >~/bin/unused
            printf '#!/bin/sh\ncat "${0%%/*}/../lib/part"\n' >~/node/bin/tool; echo part >~/node/lib/part
            chmod +x ~/bin/* ~/node/bin/*; PATH=~/bin:~/node/bin:$PATH
            [ "$(client run sh -c 'used; tool' | xargs)" = 'used part' ]
            echo dpi >"$XDG_CONFIG_HOME/matplotlib/matplotlibrc"
            [ "$(client run python3 -c 'import os; os.system("cat $MATPLOTLIBRC/*")')" = dpi ]
            """#),
        FileScenario(
            "a script activates its conda environment",
            #"""
            root=$OWN/conda; mkdir -p $root/condabin $root/conda-meta $root/etc/profile.d
            echo "conda() { PATH=$root/envs/\$2/bin:\$PATH; }" >$root/etc/profile.d/conda.sh
            for name in ml other; do
                mkdir -p $root/envs/$name/conda-meta $root/envs/$name/bin
                printf '#!/bin/sh\nls %s\n' $root/envs >$root/envs/$name/bin/tool; chmod +x $root/envs/$name/bin/tool
            done
            printf 'set -e\n. %s/etc/profile.d/conda.sh\nconda activate ml\ntool\n' $root >job.sh
            exits 0 client run bash job.sh >../out; quiet; holds ../out ml
            echo 'bash job.sh' >outer.sh; [ "$(client run bash outer.sh)" = ml ]
            mkdir $root/bin; echo true >$root/bin/activate; echo true >~/.bashrc
            export PATH=$root/bin:$PATH CONDA_EXE=$root/bin/conda
            [ "$(client run bash -ec 'source activate ml; tool')" = ml ]
            sed -i '2s/.*/source ~\/.bashrc/' job.sh; exits 1 client run bash job.sh
            sed -i "2c$(sed -n 's/.*that line by: //p' "$OWN/errors")" job.sh
            [ "$(client run bash job.sh)" = ml ]
            """#),
    ]
}

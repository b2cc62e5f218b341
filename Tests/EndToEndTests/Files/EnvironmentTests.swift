import Foundation
import TestSupport
import Testing

/// Installed environments that are uploaded with a task; `Scripts/trials/published-projects` tries
/// real packages.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct EnvironmentTests {
    private static let project = #"""
        mkdir -p 'my project/src' 'my project/data' library; cd 'my project'
        /usr/bin/python3 -m venv --without-pip .venv
        site=$(echo .venv/lib/python3*/site-packages)
        echo 'a = 1' >"$site/installed.py"; echo 'b = 2' >src/own.py; echo 'c = 3' >../library/lib.py
        echo 'print "old"' >"$site/broken.py"
        printf '%s\n' "$PWD/src" "$OWN/work/library" >"$site/editable.pth"
        printf 'data\n__pycache__\n' >.gitignore; echo rows >data/set
        cat >train.py <<END
        #!/usr/bin/env python
        import installed, own, lib, os
        assert os.path.exists(installed.__cached__) and os.path.exists(lib.__cached__)
        assert os.access(installed.__file__, os.W_OK)
        print(installed.a + own.b + lib.c, os.environ["VIRTUAL_ENV"], file=open("out", "w"))
        END
        chmod +x train.py
        PATH=$PWD/.venv/bin:$PATH
        before=$(find .venv ../library -printf '%p %C@\n')
        exits 0 client run --here --name first ./train.py
        holds out '6 /work/.venv'
        [ -z "$(grep -v -e compiling -e 'fetching or unpacking' "$OWN/errors")" ]
        [ "$(find .venv ../library -printf '%p %C@\n')" = "$before" ]
        client status first | grep 'Also sent: */work/.venv, '
        client run --here -e VIRTUAL_ENV=mine python train.py; holds out '6 mine'
        exits 1 client run --here --name second python -c 'open("data/set")'
        said 'data was not sent.*add: --upload data$'
        exits 1 client run --here sh -c 'pyt""hon3 train.py'
        said 'add: --with-env$'
        client run --here sh -c 'python3 train.py'
        exits 1 client wait "$(client retry second)"
        mkdir ../beside; echo 'print(4)' >../beside/beside.py; echo ../../../../../beside >"$site/up.pth"
        [ "$(python -m beside) $(client run --here python -m beside)" = '4 4' ]
        """#

    private static let tool = #"""
        mkdir -p tools/bwa/bin genome; echo ACGT >genome/reference; printf 'a\nb\n' >samples
        printf '#!/bin/sh\necho "$1 $(cat genome/reference)"\n' >tools/bwa/bin/align
        chmod +x tools/bwa/bin/align; ln -s ../../samples tools/bwa/list
        exits 0 client run --with tools/bwa --upload genome --keep-order --each-line samples \
            align {} >out
        holds out "$(printf 'a ACGT\nb ACGT')"
        said "link '.*/list' is not sent; to send it, add: --with "
        client schedule add nightly --cron @yearly --with tools/bwa --upload genome align c
        rm -r tools; id=$(client schedule run-now nightly); client wait "$id"
        logged "$id" 'c ACGT'
        """#

    /// A shell script whose helper `same COMMAND…` checks that a command's output is the same
    /// whether it runs locally or as a task.
    private static let shell = #"""
        same() { expected=$("$@"); [ "$(client run --here ${with:-} "$@")" = "$expected" ]; }
        unset LANGUAGE $(env | grep -Eo '^(PYTHON|LC_)[A-Z_]+')
        export HOME=$OWN/home; mkdir -p "$HOME/project/src/own" "$HOME/lib" "$HOME/.cache/models"
        cd "$HOME/project"; git init -q .; printf '_version.py\nlogs\n' >.gitignore
        site=$(python3 -m site --user-site); mkdir -p "$site/own"
        echo 'v = "old"' >"$site/own/__init__.py"; echo 'v = "user"' >"$site/other.py"
        echo 'from ._version import v' >src/own/__init__.py; echo 'v = "new"' >src/own/_version.py
        export PYTHONPATH=src
        client run --here python3 -c 'import own, other; print(own.v, other.v)' >../out
        holds ../out 'new user'; [ -z "$(find . -name __pycache__)" ]

        export LANG=C.UTF-8 TZ=Asia/Tokyo
        same sh -c 'echo naïve | wc -m; date -d @0'; [ "$(client run sh -c 'echo "${LANG-}${TZ-}"')" = '' ]

        mkdir ~/locales; cp -r /usr/lib/locale/C.utf8 ~/locales/xx_XX.UTF-8
        exits 125 env LOCPATH="$HOME/locales" LANG=xx_XX.UTF-8 client run --here true
        said 'the node lacks your locale xx_XX'

        echo weights >~/.cache/models/a; with="--with $HOME/.cache/models"
        same sh -c 'cat ~/.cache/models/a'; with=
        exits 1 client run --here sh -c 'cat ~/.cache/models/a'; said "add: --with $HOME/.cache/models$"
        exits 1 client run --here sh -c 'mkdir logs; echo 1 >logs/a; echo logs/a: not found; false'
        [ ! -s "$OWN/errors" ]

        echo 'int answer(void) { return 42; }' | gcc -shared -x c -o ~/lib/libanswer.so -
        echo 'int answer(void); int main(void) { return answer(); }' | gcc -x c -o solver - -L ~/lib -lanswer
        exits 42 env LD_LIBRARY_PATH="$HOME/lib" client run --here ./solver

        id=$(client run -d --here python3 -c 'import time; print("loss"); time.sleep(600)')
        await logged $id loss
        client status $id | grep '^Variables: .*LANG=C.UTF-8 PYTHONPATH=src'
        client cancel $id
        MAGPIE_NODE=unix:/absent client run --here -e KEY=secret --dry-run python3 >../out
        grep "^Also sent: *$site, .* in 3 entries" ../out; grep -x 'Variable: *TZ=Asia/Tokyo' ../out
        if grep secret ../out; then false; fi
        """#

    private static let launcher = #"""
        show='echo $OMPI_COMM_WORLD_SIZE $OMP_NUM_THREADS $(grep Cpus_allowed_list /proc/self/status)'
        all=$(client run grep Cpus_allowed_list /proc/self/status | xargs)
        [ "$(client run --cpus 2 mpirun sh -c "$show" | uniq)" = "2 1 $all" ]
        [ "$(client run --cpus 1 mpirun sh -c "$show")" = "1 1 $all" ]
        [ "$(client run --cpus 1 mpirun -np 3 sh -c "$show" | uniq)" = "3 1 $all" ]
        """#

    @Test(
        .enabled(
            if: ["/usr/bin/gcc", "/usr/bin/mpirun.openmpi"].allSatisfy(
                FileManager.default.fileExists), "needs gcc and openmpi-bin"))
    func `a task gives the answer that the shell gives`() async throws {
        try await TestCluster.run(of: 1, options: ["--cpus", "2"]) { cluster in
            for (name, script) in [("shell", Self.shell), ("launcher", Self.launcher)] {
                let folder = cluster.folder.appendingPathComponent(name)
                try await UserShell(folder: folder, node: cluster.nodes[0]).run(script)
            }
        }
    }

    @Test func `a project's environment and a tool run on a node`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            for (name, script) in [("project", Self.project), ("tool", Self.tool)] {
                let folder = cluster.folder.appendingPathComponent(name)
                try await UserShell(folder: folder, node: cluster.nodes[0]).run(script)
            }
        }
    }
}

import Foundation
import Testing

/// Installed folders that travel with a task; `Scripts/environment-trial` tries real packages.
@Suite(
    .enabled(if: TestCluster.canRunContainers, "containers in these tests need root"),
    .timeLimit(.minutes(30)))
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
        assert not os.access(installed.__file__, os.W_OK)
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
        said 'ignored folder data was not sent.*add: --upload data$'
        exits 1 client run --here sh -c 'python3 train.py'
        said 'add: --with-env --upload data$'
        exits 1 client wait "$(client retry second)"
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

    @Test func `a project's environment and a tool run on a node`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            for (name, script) in [("project", Self.project), ("tool", Self.tool)] {
                let folder = cluster.folder.appendingPathComponent(name)
                try await UserShell(folder: folder, node: cluster.nodes[0]).run(script)
            }
        }
    }
}

import Foundation
import TestSupport
import Testing

/// Which files `--checkpoint` carries from the user's folder to the next attempt, and back to the
/// user.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct CheckpointScopeTripTests {
    private func run(_ script: String) async throws {
        try await TestCluster.run(of: 1) { cluster in
            let folder = cluster.folder.appendingPathComponent("user")
            try await UserShell(folder: folder, node: cluster.nodes[0]).run(script)
        }
    }

    @Test func `both folders reach the next attempt, a retry and a child`() async throws {
        try await run(
            #"""
            exits 1 client run --name two --checkpoint ckpt --checkpoint out --restart on-failure:1 \
                sh -c 'printf x >>ckpt/n; printf y >>out/n; exit 1'
            client status two | grep -e '--checkpoint ckpt --checkpoint out'
            [ "$(client run --upload-from two --after-any two cat ckpt/n out/n)" = xxyy ]
            again=$(client retry two); exits 1 client wait "$again"
            [ "$(client run --upload-from "$again" --after-any "$again" cat ckpt/n out/n)" = xxxxyyyy ]
            """#)
    }

    @Test func `a program that saves beside its inputs resumes, and no marker is downloaded`()
        async throws
    {
        try await run(
            #"""
            cat >simulate <<'END'
            #!/bin/sh
            ls todo.* | head -1 | xargs cat >>state; rm "$(ls todo.* | head -1)"; touch scratch
            ! ls todo.* 2>/dev/null
            END
            chmod +x simulate; echo scratch >.gitignore; for n in 1 2 3; do printf $n >todo.$n; done
            exits 0 client run --name sim --here --checkpoint . --restart on-failure:2 ./simulate
            said 'stores no new file that a rule of .gitignore'
            holds state 123
            client status sim | grep "lacks the ignored 'scratch'"
            newest=$(client status --output json sim |
                python3 -c 'import json, sys; print(json.load(sys.stdin)["checkpoint"]["name"])')
            mkdir "$OWN/copy"; client cp --from "$newest" sim: "$OWN/copy"
            holds "$OWN/copy/state" 123
            [ ! -e .magpie ]; [ ! -e "$OWN/copy/.magpie" ]
            """#)
    }

    @Test func `a folder that Git ignores is continued, unless magpieignore says otherwise`()
        async throws
    {
        try await run(
            #"""
            git init -q .; echo ckpt/ >.gitignore; mkdir ckpt; echo 5000 >ckpt/step
            count='echo $(($(cat ckpt/step || echo 0) + 1)) >ckpt/step'
            client run --here --checkpoint ckpt sh -c "$count"; holds ckpt/step 5001
            mkdir "$OWN/disk"; echo 1 >"$OWN/disk/step"; ln -s "$OWN/disk" far; echo far >>.gitignore
            exits 0 client run --here --checkpoint far true; said 'since a link leads there'
            echo ckpt >.magpieignore
            exits 0 client run --here --checkpoint ckpt sh -c '[ ! -e ckpt/step ]'
            said "starts without the local 'ckpt/step', since .magpieignore"
            """#)
    }

    @Test func `an array that is run twice in one folder mixes no states`() async throws {
        try await run(
            #"""
            own='[ ! -e ckpt/state ] && echo $MAGPIE_ARRAY_INDEX >ckpt/state'
            exits 125 client run --here --array 1-3 --checkpoint ckpt sh -c "$own"; said 'another member wrote'
            exits 125 client run --here --array 1-3 --checkpoint ckpt sh -c "$own"; said 'client retry'
            echo ckpt >.gitignore
            exits 125 client run --here --array 1-3 --checkpoint ckpt sh -c "$own"
            said 'each member has its own checkpoint'
            """#)
    }
}

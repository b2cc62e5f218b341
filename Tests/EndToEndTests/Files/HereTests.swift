import Foundation
import TestSupport
import Testing

/// Which files of a real project `--here` uploads, and what the client says about the rest.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct HereTests {
    private static let worktree = #"""
        export HOME="$OWN" GIT_CONFIG_NOSYSTEM=1
        git config --global user.name a; git config --global user.email a@example.org
        git config --global protocol.file.allow always
        mkdir -p "$XDG_CONFIG_HOME/git"; echo .env >"$XDG_CONFIG_HOME/git/ignore"
        for name in lib main; do
            git init -q $name; cd $name; touch logic.py
            [ $name = lib ] || git submodule -q add ../lib
            git add .; echo 'log*' >.gitignore; git add .; git commit -qm one
            git tag -am tag v-$name; cd ..
        done
        git -C main worktree add -q ../tree; cd tree; git submodule -q update --init
        touch .env lib/.env log.1
        [ "$(client run --here sh -c 'echo $(ls -A . lib)')" = \
            '.: .gitignore .gitmodules lib logic.py lib: .gitignore logic.py' ]
        ask='for d in . lib; do git -C $d status -sb; git -C $d describe --dirty; done'
        answers=$(sh -ec "$ask"); before=$(find .. -type f | sort | xargs cksum)
        [ "$(client run --here --upload .git sh -ec "$ask")" = "$answers" ]
        [ "$(find .. -type f | sort | xargs cksum)" = "$before" ]
        cd ../main; chown -R 4321 .
        exits 0 client run --here test ! -e logic.py
        said 'Git failed in .*dubious ownership.*tracked files'
        """#

    private static let links = #"""
        mkdir -p scratch 'project/a b'; echo rows >scratch/set; cd project
        ln -s ../scratch data; ln -s ../../scratch/set 'a b/set'; ln -s /usr/bin/env tool
        exits 0 client run --here test ! -e data/set
        said "links 'a b/set' -> '../../scratch/set', 'data' -> '../scratch' are not sent"
        eval "set -- $(sed -n 's/.*name each link: //p' "$OWN/errors")"
        exits 0 client run --here "$@" cmp data/set 'a b/set'
        [ ! -s "$OWN/errors" ]
        [ -L data ]
        """#

    @Test func `a worktree and its submodule arrive, and the advice about links works`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            for (name, script) in [("worktree", Self.worktree), ("links", Self.links)] {
                let folder = cluster.folder.appendingPathComponent(name)
                try await UserShell(folder: folder, node: cluster.nodes[0]).run(script)
            }
        }
    }
}

import Foundation
import TestSupport
import Testing

/// The real client loses none of the user's files, and reports what it does to them.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct LocalSafetyTests {
    private static let scripts = [
        "ignored": #"""
        git init -q .; printf '%s\n' runs.csv results/ >.gitignore; seq 1000 >runs.csv; echo 1 >code
        mkdir results; echo old >results/old
        exits 0 client run --here sh -c 'echo 1001 >>runs.csv; echo 2 >code; mkdir -p results; echo new >results/new'
        said '^client: replaced runs.csv; the old version is in .magpie/replaced/'
        seq 1000 | cmp - .magpie/replaced/*/runs.csv; holds runs.csv 1001; holds results/new new
        [ -z "$(git status --porcelain | grep magpie)" ]
        exits 0 client run --here sh -c 'echo 1002 >runs.csv; [ ! -e .magpie/replaced ]'
        said "began without runs.csv"; [ "$(wc -l <"$OWN/errors")" = 1 ]
        echo mine >runs.csv
        exits 0 client run --download runs.csv sh -c 'echo 1003 >runs.csv'
        said 'replaced runs.csv'; grep -rqx mine .magpie/replaced
        """#,
        "detached": #"""
        echo own >.gitignore; echo mine >own; echo 1 >sent
        id=$(client run -d --here sh -c 'echo 2 | tee own sent'); client wait "$id"
        exits 0 client cp "$id:" .
        said 'replaced own;'; holds sent 2; holds .magpie/replaced/*/own mine
        """#,
        "environment": #"""
        echo .venv >.gitignore; python3 -m venv --without-pip .venv; cp -a .venv "$OWN/before"
        exits 1 client run --name environment --here sh -c 'python3 -m venv --without-pip .venv; exit 1'
        said 'left .venv as it is.*--upload .venv.*client cp .*:.venv'
        diff -r --no-dereference .venv "$OWN/before"
        client cp environment:.venv theirs; grep -q /work/.venv theirs/bin/activate
        """#,
        "repeated": #"""
        id=$(client run -d --download ckpt sh -c 'mkdir ckpt; ln -s ckpt last; echo up; sleep 300')
        await logged "$id" up
        for step in 1 2 3; do
            client exec "$id" sh -c "echo $step >/work/ckpt/m"
            exits 0 client cp "$id:ckpt" .
            holds ckpt/m $step; [ ! -s "$OWN/errors" ]
        done
        client cp "$id:last" .; holds last/m 3; client cancel "$id"
        [ "$(ls -A . ckpt | xargs)" = '.: ckpt last ckpt: m' ]
        """#,
        "links": #"""
        mkdir ../scratch; ln -s ../scratch out; echo mine >../scratch/2
        exits 0 client run --array 1-3 --download out sh -c 'mkdir out; echo $MAGPIE_ARRAY_INDEX >out/$MAGPIE_ARRAY_INDEX'
        said 'replaced out/2;'; [ "$(ls)" = out ]; [ "$(cat ../scratch/* | xargs)" = '1 2 3' ]
        client run --name links --download best sh -c 'mkdir -p steps/7; echo 7 >steps/7/m; ln -s steps/7 best'
        holds best/m 7
        client cp links:best ../copy; holds ../copy/m 7; [ "$(client cp links:best/m -)" = 7 ]
        exits 0 client run --download gone ln -s /tmp/absent/m gone
        said 'without a target on this machine: gone -> /tmp/absent/m'
        """#,
        "outward": #"""
        mkdir notes p; cd p; echo mine >../notes/todo; echo far >.magpieignore
        write='rm -f out; mkdir -p out far; echo x | tee out/todo far/todo'
        for options in '' '--array 1-2'; do
            rm -rf out far*; ln -s ../notes out; ln -s "$OWN/work/notes" far
            exits 0 client run --here $options sh -c "$write"
            said 'replaced out;'; said 'kept far, which is a link that leaves'
            holds ../notes/todo mine; holds out/todo x; grep -qx x far.task*/todo
        done
        hint=$(sed -n 's/.*if far is yours, run: //p' "$OWN/errors")
        rm -r out; ln -s ../notes out
        id=$(client run -d --here sh -c "$write"); client wait "$id"
        exits 1 client cp "$id:out/todo"; said 'the link out leaves'
        client cp "$id:"; holds ../notes/todo mine; holds out/todo x
        $hint; holds ../notes/todo x
        id=$(client run -d --here sh -c 'mkdir -p far; echo y >far/todo'); client wait "$id"
        client cp "$id:"; holds ../notes/todo y
        mkdir ../other; ln -sfn ../other far; exits 0 client cp "$id:"; said 'kept far'
        ln -s ../other/typed typed; client cp "$id:far/todo" typed; holds ../other/typed y
        id=$(client run -d --array 1-2 --download x sh -c \
            '[ $MAGPIE_ARRAY_INDEX = 2 ] || exec ln -s ../other x; mkdir x; echo >x/f')
        client wait "$id"; exits 1 client cp "$id:x" new; said 'made new a link'
        [ "$(ls ../other)" = typed ]
        """#,
        "modes": #"""
        chmod 2770 .; umask 007; echo secret >private; chmod 600 private
        client run --download '*' sh -c 'mkdir d; echo | tee d/f d/p private; chmod +x d/p; (umask 077; echo >d/key)'
        [ "$(stat -c %a d d/f d/p d/key private | xargs)" = '2770 660 770 600 600' ]
        """#,
        "make": #"""
        printf 'out: source\n\tcp source out\n' >Makefile; echo old >source
        parent=$(client run -d sleep 300)
        client run --name make --after-any "$parent" --here make 2>"$OWN/errors" & run=$!
        await client status make
        echo new >source; client cancel "$parent"; wait $run
        holds out old; said 'source is newer than'
        client run --here make; holds out new
        """#,
    ]

    @Test func `downloads keep files that exist only locally`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            for (name, script) in Self.scripts.sorted(by: <) {
                let folder = cluster.folder.appendingPathComponent(name)
                do { try await UserShell(folder: folder, node: cluster.nodes[0]).run(script) } catch
                {
                    Issue.record("\(name): \(error)")
                }
            }
        }
    }
}

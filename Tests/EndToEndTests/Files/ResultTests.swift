import Foundation
import TestSupport
import Testing

/// Results download as if the program had run locally, or the client reports what differs.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ResultTests {
    /// `silent COMMAND…` expects exit code 0 and no message; `lines N` expects N lines on stderr.
    private static let helpers = #"""
        silent() { exits 0 "$@"; [ ! -s "$OWN/errors" ]; }
        lines() { [ "$(wc -l <"$OWN/errors")" = "$1" ]; }
        shows() { client status "$1" | grep -qE "^Notice: +$2"; }
        sql() { python3 -c 'import os, sqlite3, sys
        db = sqlite3.connect("db", isolation_level=None)
        db.execute("pragma journal_mode=wal"); db.execute("create table if not exists t(x)")
        db.executemany("insert into t values (?)", [("x" * 99,)] * int(sys.argv[1]))
        print(db.execute("select count(*) from t").fetchone()[0], flush=True)
        os._exit(0) if sys.argv[2:] else db.close()' "$@"; }
        adder() { printf '%s\nsql "$@"\n' "$HELPERS" >add; }

        """#

    private func run(_ scenarios: [FileScenario], options: [String] = []) async throws {
        try await TestCluster.run(of: 2, options: options) { cluster in
            for (index, scenario) in scenarios.enumerated() {
                let shell = UserShell(
                    folder: cluster.folder.appendingPathComponent("user\(index)"),
                    node: cluster.nodes[0],
                    variables: ["SHARED": cluster.shared.path, "HELPERS": Self.helpers])
                do { try await shell.run(Self.helpers + scenario.script) } catch {
                    Issue.record("\(scenario.name): \(error)")
                }
            }
        }
    }

    @Test func `an unchanged upload does not count as a result`() async throws {
        try await run([
            FileScenario(
                "a second sweep has the new values, at home, in a copy and in a gather",
                #"""
                sweep='mkdir -p out; echo $0 >out/$MAGPIE_ARRAY_INDEX.csv'
                silent client run --here --download out --array 1-3 sh -c "$sweep" old
                echo kept >out/notes; inode=$(stat -c %i out/notes)
                silent client run --name again --here --download out --array 1-3 sh -c "$sweep" new
                [ "$(cat out/* | xargs)" = 'new new new kept' ]; [ "$(stat -c %i out/notes)" = "$inode" ]
                silent client cp again: ../copy; [ "$(cat ../copy/out/* | xargs)" = 'new new new kept' ]
                [ "$(client run --upload-from again sh -c 'cat out/*' | xargs)" = 'new new new kept' ]
                """#),
            FileScenario(
                "content outranks a new mode or time, and a copy of what a parent made",
                #"""
                new='echo new >out/$MAGPIE_ARRAY_INDEX'; mkdir out
                for more in '' '--download out'; do
                    # The long name has the inputs copied, as on a rootless node.
                    echo old | tee out/1 >out/2; [ -z "$more" ] || touch $(printf %0230d 0)
                    silent client run --id-file ../id --here $more --array 1-2 sh -c "$new; chmod g+w out/*; touch out/*"
                    [ "$(cat out/* | xargs)" = 'new new' ]; id=$(cat ../id); rm ../id
                    silent client cp $id: .; [ "$(client cp $id:out/2 -)" = new ]
                    [ "$(client run --upload-from $id sh -c 'cat out/*' | xargs)" = 'new new' ]
                done
                exits 0 client run --upload-from $id --download out --array 2-3 sh -c "$new; sed -i s/n/N/ out/\$MAGPIE_ARRAY_INDEX"
                [ "$(cat out/* | xargs)" = 'new New New' ]
                """#),
            FileScenario(
                "one that is deleted at home meanwhile stays away",
                #"""
                mkdir -p out/sub; echo 1 | tee out/old out/sub/old >../far
                client run --here --upload ../far --download out --download far -v "$SHARED:/s" sh -c \
                    'touch /s/began; until [ -e /s/removed ]; do sleep 0.05; done; touch out/new' &
                await test -e "$SHARED/began"; rm -r out/*; touch "$SHARED/removed"; wait $!
                [ "$(ls out)" = new ]; holds far 1
                """#),
            FileScenario(
                "an edit at home displaces it",
                #"""
                echo 1 >a; echo 1 >b
                id=$(client run -d --here --download '*' sh -c 'echo 2 >b'); client wait $id
                echo mine >a
                exits 0 client cp $id: .; [ "$(ls | xargs) $(cat a b | xargs)" = 'a b mine 2' ]
                """#),
            FileScenario(
                "so does a gather's own upload",
                #"""
                mkdir out; echo old | tee out/1 out/2 >out/3
                id=$(client run -d --here --download out sh -c 'echo new >out/1'); client wait $id
                echo mine >out/2; rm out/3
                [ "$(client run --here --upload-from $id sh -c 'cat out/*' | xargs)" = 'new mine old' ]
                [ "$(client run --upload-from $id sh -c 'cat out/*' | xargs)" = 'new old old' ]
                """#),
            FileScenario(
                "the same content keeps its inode, and takes the mode and the time",
                #"""
                printf 'stamp: source\n\ttouch stamp; chmod +x stamp\n' >Makefile
                touch -d 2001-01-01 stamp; touch source; inode=$(stat -c %i stamp)
                silent client run --here make
                [ "$(stat -c %i stamp)" = "$inode" ]; [ -x stamp ]; make -q
                """#),
            FileScenario(
                "a member without a result is named",
                #"""
                id=$(client run -d --array 1-3 --chunk 1 --download '*.csv' sh -c \
                    '[ $MAGPIE_ARRAY_INDEX = 2 ] || echo 1 >$MAGPIE_ARRAY_INDEX.csv')
                exits 0 client wait $id; said 'member 2: no new or changed file matches'; lines 2
                shows $id 'member 2: no new'
                exits 0 client run --array 1-3 --chunk 3 --download '**/?.tsv' sh -c \
                    'i=$MAGPIE_ARRAY_INDEX; echo 1 >$i.tmp; [ $i = 2 ] || echo 1 >$i.tsv'
                said 'matches --download: member 2$'; lines 1
                silent client run --array 1-9 --chunk 9 --download ./rows sh -c 'echo 1 >>rows'
                """#),
        ])
    }

    @Test func `deleted files are reported, or removed with --delete`() async throws {
        try await run([
            FileScenario(
                "they stay without the option",
                #"""
                mkdir d; echo 1 >a; echo 1 >d/b
                exits 0 client run --name tidy --here rm -r a d
                said 'kept a, d, which the task deleted.* --delete'; lines 1; [ -e a -a -e d/b ]
                shows tidy "files that were sent were deleted: 'a' and 1 more"
                silent client run --here --download d sh -c 'rm a; echo 2 >d/b'
                exits 125 client run --delete true; said 'add --here'
                """#),
            FileScenario(
                "with it they move, unless they have changed, and only empty folders go",
                #"""
                mkdir d e full; echo '*.log' >.gitignore
                for name in a edited d/b full/c full/x.log; do echo 1 >$name; done
                mkdir ../outside; echo 1 >../outside/f; ln -s ../outside link
                id=$(client run -d --here --delete rm -r a edited d e full link); client wait $id
                echo 2 >edited
                exits 0 client cp $id: .; said 'kept edited, full, which'
                [ "$(ls | xargs) $(ls full)" = 'edited full x.log' ]
                holds .magpie/replaced/*/d/b 1; holds ../outside/f 1
                """#),
            FileScenario(
                "a folder that is cleared and filled again",
                #"""
                refill='rm -rf out; mkdir out; echo 1 >out/$0'
                silent client run --here --delete sh -c "$refill" a
                exits 0 client run --here --delete sh -c "$refill" b; [ "$(ls out)" = b ]
                echo out/ >.gitignore
                exits 0 client run --here --delete sh -c "$refill" c
                said 'out/b came from an earlier run'; lines 1
                """#),
            FileScenario(
                "a file that any member wrote stays",
                #"""
                echo 0 >a; echo 0 >b
                exits 0 client run --here --delete --array 1-3 --chunk 1 sh -c \
                    'if [ $MAGPIE_ARRAY_INDEX = 2 ]; then echo 2 >a; else rm a b; fi'
                holds a 2; [ ! -e b ]; lines 1
                """#),
            FileScenario(
                "a dependent lacks what its parent has deleted with the option",
                #"""
                mkdir in tmp; touch -d yesterday in/good in/bad in/again tmp/a
                id=$(client run -d --here --delete rm -r in/bad in/again tmp); silent client wait $id
                touch -d tomorrow in/again
                [ "$(exits 0 client run --here --upload-from $id sh -c 'echo * */*')" = 'in in/again in/good' ]
                said "left out 'in/bad' and 2 more"
                """#),
            FileScenario(
                "a folder gives way to a link, unless it has local work",
                #"""
                mkdir d e; echo '*.log' >.gitignore; echo 1 | tee d/f >e/x.log
                exits 0 client run --here --delete sh -c 'mv d d2; ln -s d2 d; rmdir e; echo 2 >e'
                [ "$(readlink d)" = d2 ]; holds d/f 1; holds e/x.log 1; holds e.task 2
                """#),
            FileScenario(
                "a retry deletes too",
                #"""
                echo 1 >a
                id=$(client run -d --here --delete -v "$SHARED:/s" sh -c '! mkdir /s/try 2>/dev/null && rm a')
                exits 1 client wait $id; id=$(client retry $id); client wait $id
                exits 0 client cp $id: .; said 'moved a, which'; [ ! -e a ]
                """#),
            FileScenario(
                "a repository that comes back loses its stale references, and another stays whole",
                #"""
                commit='git -c user.name=a -c user.email=a@example.com commit -qam 1'
                git init -q; echo 1 >a; git add a; $commit; echo 2 >a
                exits 125 client run --here --upload .git --delete sh -c "$commit; git gc -q"
                said "skipped the task's .git"; said 'Git commit'; lines 3
                [ "$(git rev-list --count HEAD)" = 1 ]
                exits 0 client run --here --upload .git --download .git --delete sh -c "$commit; git gc -q"
                [ "$(git rev-list --count HEAD)" = 2 ]; git fsck
                """#),
            FileScenario(
                "a folder that is copied to the name of a sent file goes beside it",
                #"""
                echo 1 >in; id=$(client run -d --here sh -c 'mkdir d; echo 2 >d/f'); client wait $id
                exits 0 client cp $id:d in; said 'kept in'; holds in 1; holds in.task/f 2
                """#),
            FileScenario(
                "a mount or a rollback that hides an input deletes nothing",
                #"""
                mkdir data ckpt; echo 1 >data/a; echo 1 >ckpt/old
                silent client run --here --delete --tmpfs /work/data touch new; [ -e data/a ]
                client run --name cut --here --delete --checkpoint ckpt --checkpoint-every 1s sh -c '
                    trap "echo half >ckpt/n; kill -9 $$" TERM
                    rm ckpt/old; echo whole >ckpt/n; sleep 600 & wait' &
                await sh -c '[ "$(client cp cut:ckpt/n - 2>&1 | grep -c "from the checkpoint")" = 1 ]'
                client cancel cut; wait $! || true
                holds ckpt/n whole; [ -e ckpt/old ]
                """#),
            FileScenario(
                "a file that was not sent",
                #"""
                printf 'results.csv\nbuild/\n' >.gitignore
                row='echo $0 >>results.csv; mkdir -p build; echo $0 | tee build/a >build/b'
                silent client run --name first --here sh -c "$row" 1
                silent client cp first: .
                exits 0 client run --here sh -c "$row" 2
                said 'began without build, results.csv, which'; lines 1
                """#),
        ])
    }

    @Test func `an SQLite journal stays with its database`() async throws {
        try await run([
            FileScenario(
                "one that the task has deleted, or that was not sent, moves aside",
                #"""
                adder
                for rules in '' 'db-*'; do
                    rm -rf db* .magpie; echo "$rules" >.gitignore
                    sql 1; client run --here sh add 10 crash; [ -s db-wal ]
                    rows=$(exits 0 client run --here sh add 5000)
                    said 'moved db-wal and db-shm with the old db to'; lines 1
                    [ "$(sql 0)" = "$rows" ]; [ -s .magpie/replaced/*/db-wal -a -s .magpie/replaced/*/db ]
                done
                """#),
            FileScenario(
                "a gather gets none that its parent has deleted",
                #"""
                adder
                sql 0; sql 1 crash
                id=$(client run -d --here --download 'db*' --array 1-3 --chunk 1 sh -c \
                    '[ $MAGPIE_ARRAY_INDEX != 2 ] || sh add 5000'); client wait $id
                for sent in --here '--upload add'; do
                    [ "$(exits 0 client run $sent --download add --upload-from $id sh add 0)" = 5001 ]
                    said "left out 'db-shm' and 1 more"
                done
                [ "$(sql 0)" = 1 ]
                """#),
            FileScenario(
                "a local commit during the run keeps the whole set",
                #"""
                adder
                sql 1; sql 1 crash
                id=$(client run -d --here sh -c 'sh add 500; sh add 7 crash'); client wait $id
                sql 10 crash; exits 0 client cp $id: .; said 'kept db, which'
                [ "$(sql 0)" = 12 ]
                mkdir task; mv db.task task/db; mv db.task-wal task/db-wal; [ "$(cd task; sql 0)" = 509 ]
                """#),
            FileScenario(
                "--delete takes the whole set or nothing",
                #"""
                sql 1; id=$(client run -d --here --delete rm db); client wait $id
                sql 10 crash; exits 0 client cp $id: .; said 'kept db, which the task deleted'
                [ "$(sql 0 crash)" = 11 ]
                exits 0 client run --here --delete sh -c 'rm db*'; [ -z "$(ls)" ]
                """#),
            FileScenario(
                "rows in an ignored journal outlast a reader, and move aside with their database",
                #"""
                adder; echo 'db-*' >.gitignore; sql 1; client run --here sh add 10 crash
                exits 0 client run --here sh add 0 crash; said 'kept db-wal, which was not sent'
                exits 0 client run --here sh add 2 crash; said 'with the old db'
                [ "$(sql 0) $(cd .magpie/replaced/*; sql 0)" = '3 11' ]
                """#),
            FileScenario(
                "naming the database brings its journals",
                #"""
                adder; sql 1 crash
                silent client run --name named --here --download db sh add 10 crash; [ "$(sql 5 crash)" = 16 ]
                exits 0 client cp --force named:db .; [ "$(sql 0)" = 11 ]
                exits 0 client cp named:db other; [ -s other-wal ]
                exits 0 client cp named:db - >/dev/null; said 'in its journal'
                [ "$(client run --upload-from named:db sh add 0)" = 11 ]
                """#),
            FileScenario(
                "no database gets another task's journal",
                #"""
                adder; sql 1 crash
                a=$(client run -d --here sh add 2 crash); b=$(client run -d --upload-from $a sh add 100)
                [ "$(client run --upload-from $a --upload-from $b sh add 0)" = 103 ]
                exits 0 client run --here --upload-from $b sh add 1; [ "$(sql 0)" = 104 ]
                id=$(client run -d --here --array 1-2 sh -c '[ $MAGPIE_ARRAY_INDEX = 1 ] && sh add 100 || sh add 1 crash')
                [ "$(exits 0 client run --upload-from $id sh add 0)" = 204 ]; said "kept as 'db.task-2' and 2 more"
                """#),
            FileScenario(
                "so does a lock",
                #"""
                echo 1 >x.bam; echo 1 >x.bam.bai
                id=$(client run -d --here sh -c 'echo 2 >x.bam; rm x.bam.bai'); client wait $id
                python3 -c 'import fcntl, subprocess, sys
                index = open("x.bam.bai"); fcntl.lockf(index, fcntl.LOCK_SH)
                subprocess.run(sys.argv[1:], check=True)' client cp $id: .
                [ "$(cat x.bam x.bam.bai x.bam.task | xargs)" = '1 1 2' ]
                """#),
            FileScenario(
                "an archive is no companion",
                #"""
                echo 1 >data.csv; gzip -k data.csv
                exits 0 client run --here sh -c 'echo 2 >data.csv; rm data.csv.gz'
                said 'kept data.csv.gz'; [ -e data.csv.gz -a ! -e .magpie ]
                """#),
        ])
    }

    @Test func `the folder's absolute path works, and writes outside are reported`() async throws {
        try await run([
            FileScenario(
                "its real path and $PWD",
                #"""
                mkdir real; ln -s real link; cd link
                silent client run --here sh -c 'echo 1 >"$0"; echo 2 >"$1"' "$PWD/a" "$(pwd -P)/b"
                [ "$(cat a b | xargs)" = '1 2' ]
                exits 0 client run --here find "$PWD" -type f; said 'which find may not follow'
                [ "$(silent client run --here find "$PWD/." -type f | wc -l)" = 2 ]
                """#),
            FileScenario(
                "a volume there stays what it is",
                #"""
                mkdir "$SHARED/project"; cd "$SHARED/project"
                silent client run --here -v "$PWD:$PWD" sh -c '[ ! -L "$0" ] && echo 1 >"$0/a"' "$PWD"
                holds a 1
                """#),
            FileScenario(
                "outside it",
                #"""
                silent client run --here sh -c 'mkdir ~/.cache; echo 1 | tee /tmp/a /var/tmp/b ~/.cache/c || true'
                exits 1 client run --here --array 1-3 --chunk 1 sh -c 'mkdir ../results; echo 1 >../results/a'
                said "members 1, 2, 3: it wrote files where nothing comes back: '/results/a'"
                silent client run --here sh -c 'mkdir -p /var/log /var/cache; echo 1 | tee /var/log/a /var/cache/b'
                exits 125 client run --here sh -c 'mkdir -p /var/dlt/pipelines; echo 1 >/var/dlt/pipelines/state.json'
                said "nothing comes back: '/var/dlt/pipelines/state.json'"
                """#),
        ])
    }

    @Test func `processes that are left behind finish their work`() async throws {
        try await run([
            FileScenario(
                "a kill right after the stop signal leaves the program's code as it is",
                #"""
                for try in $(seq 10); do
                    id=$(client run -d --grace 0 sh -c 'echo up; exec sleep infinity')
                    await logged $id up; client cancel $id; client wait $id || true
                    client status $id -o json | grep '"exit_code" *: *143'
                done
                id=$(client run -d --grace 0 sh -c 'trap "" TERM; echo up; sleep 600')
                await logged $id up; client cancel $id; client wait $id || true
                client status $id -o json | grep '"exit_code" *: *137'
                """#),
            FileScenario(
                "in a task and in a chunk",
                #"""
                sorted='seq 1000000 > >(sort -rn >sorted$MAGPIE_ARRAY_INDEX.txt); exit $0'
                exits 3 client run --here --grace 10m bash -c "$sorted" 3
                silent client run --here --grace 10m --array 1-2 --chunk 2 bash -c "$sorted" 0
                [ "$(cat sorted.txt sorted1.txt sorted2.txt | wc -l)" = 3000000 ]
                [ "$(client run --grace 10m bash -c 'seq 300000 > >(sort -rn)' | wc -l)" = 300000 ]
                silent client run --here --grace 10m bash -c \
                    'exec > >(while read -r row; do echo $row; sleep 0.1; done >slow.txt); seq 20'
                [ "$(wc -l <slow.txt)" = 20 ]
                """#),
            FileScenario(
                "a filter ends its last line, a sleeping writer is named, and unread input is no work",
                #"""
                silent client run --here --grace 10m bash -c 'seq 3 > >(while read -r x; do sleep 0.4; echo $x; done >slow)'
                [ "$(xargs <slow)" = '1 2 3' ]
                exits 125 client run --here sh -c '(sleep 1000; echo 1) >late &'; said "wrote a file: '/work/late'"
                exits 125 client run --grace 0.3s sh -c '(while :; do :; done) &'; said 'before it had finished'
                seq 9 | silent timeout 300 client run -i --grace 1h bash -c 'tail -f /dev/null <&0 & echo | sleep 1000 &'
                """#),
            FileScenario(
                "an idle server costs no wait and no message, and a busy process fails the task",
                #"""
                silent timeout 300 client run --here --grace 1h sh -c 'sleep 1000 >log & sleep 1000 >data &'
                exits 125 client run --here --grace 1s sh -c '(while :; do :; done) >log & sleep 0.2'
                said 'before it had finished'
                """#),
            FileScenario(
                "one that outlasts the grace period or the timeout is named, and fails the task",
                #"""
                busy='exec 3>half.txt; (while :; do :; done) &'
                exits 125 client run --name cut --here --grace 1s sh -c "$busy"
                said "killed while it wrote a file: '/work/half.txt'"; shows cut 'a background process'
                exits 125 client run --here --grace 1h --timeout 5s sh -c "$busy"; said half.txt
                exits 1 client run --here --grace 1s --array 1-2 --chunk 2 sh -c "$busy"; said half.txt
                """#),
            FileScenario(
                "the program is as it would be without a parent",
                #"""
                [ "$(client run sh -c 'ps -o pid=,pgid=,sid= -p $$ | xargs -n 1 | uniq | wc -l')" = 1 ]
                [ "$(client run sh -c 'pgrep -fc "[m]ark" # mark')" = 1 ]
                exits 139 client run sh -c 'kill -SEGV $$'
                id=$(client run -d sh -c 'echo $$; sleep 600 & while :; do wait; done'); await logged $id '[0-9]*'
                client kill -s STOP $id
                await sh -c "client exec $id ps -o stat= -p $(client logs $id) | grep -q T"
                client kill -s KILL $id; exits 137 client wait $id
                """#),
        ])
    }

    @Test func `members have distinct process IDs, and errors a shell would show are reported`()
        async throws
    {
        try await run([
            FileScenario(
                "process IDs",
                #"""
                for chunk in 1 7; do
                    [ "$(client run --array 1-21 --chunk $chunk sh -c 'echo $$' | sort -u | wc -l)" = 21 ]
                done
                """#),
            FileScenario(
                "a kill for memory in a pipe",
                #"""
                exits 125 client run --name pipe --memory 64M sh -c 'python3 -c "bytearray(b\"x\") * 10**9" | cat'
                said 'killed for lack of memory'; shows pipe 'a process was killed'
                exits 1 client run --array 1-2 --memory 64M sh -c 'python3 -c "bytearray(b\"x\") * 10**9" | cat'
                said 'killed for lack of memory'
                """#),
            FileScenario(
                "a file on standard input",
                #"""
                seq 3 >rows; : >empty
                exits 0 client run -d wc -l <rows; said 'does not reach'; lines 1
                silent client run -i wc -l <rows; silent client run true <empty
                { read -r first; silent client run true; } <rows
                silent client run --each-line - true <rows
                """#),
            FileScenario(
                "one line for all clashes, and none that is untrue",
                #"""
                exits 125 client run --here --array 1-4 sh -c 'echo $MAGPIE_ARRAY_INDEX >>r'; said likewise; lines 1
                silent client run --each-line /dev/stdin true <r
                echo app >.gitignore; ln -s "$PWD/r" link
                for program in true false; do silent client run --here cp /bin/$program app; done
                ln -s "$PWD/app" loose; exits 0 client run --here true; said "the link 'loose'"
                """#),
            FileScenario(
                "a new attempt",
                #"""
                exits 0 client run --restart on-failure -v "$SHARED:/s" sh -c 'echo row; ! mkdir /s/once 2>/dev/null'
                said 'runs again'; lines 1
                """#),
        ])
    }
}

/// A `UserShell` script that does something with files, and fails if the result is wrong.
///
/// `SHARED` is a folder that tasks may mount, and `IMAGE` an image with only a shell and `id`.
struct FileScenario: Sendable {
    let name: String
    let script: String

    init(_ name: String, _ script: String) {
        self.name = name
        self.script = script
    }

    static let all = commandLines + fidelity + comingBack + badInput

    private static let commandLines = [
        FileScenario(
            "a local program is sent along",
            #"""
            printf '#!/bin/sh\necho "$PWD $*"\n' >job.sh
            chmod +x job.sh
            [ "$(client run ./job.sh a 'b c')" = '/work a b c' ]
            """#),
        FileScenario(
            "a relative program that the container has runs as before",
            #"""
            mkdir bin
            printf '#!/bin/sh\necho local\n' >bin/ls
            chmod +x bin/ls
            [ "$(client run ./bin/ls -d usr)" = usr ]
            [ "$(client run pwd) $(client run --workdir / pwd)" = "/work /" ]
            """#),
        FileScenario(
            "uploads are renamed, and only matching files come back",
            #"""
            mkdir data
            echo rows >data/set
            echo weights >m.bin
            client run --upload data/ --upload m.bin:model.bin --download 'out/*.csv' \
                sh -c 'mkdir out; cat data/set model.bin >out/a.csv; touch out/b.txt c.csv'
            holds out/a.csv "$(cat data/set m.bin)"
            [ "$(find . -type f | sort | xargs)" = './data/set ./m.bin ./out/a.csv' ]
            """#),
        FileScenario(
            "a detached task's files are copied later, and no view shows what is private",
            #"""
            printf '#!/bin/sh\nmkdir out; echo 1 >out/a; echo 2 >b; echo done\n' >long.sh
            chmod +x long.sh
            id=$(client run -d --here ./long.sh)
            client wait $id
            [ ! -e b ]
            client cp $id: results/
            [ "$(find results -type f | sort | xargs)" = 'results/b results/out/a' ]
            client cp $id:out/a one
            holds one 1
            exits 1 client cp $id:nothing none
            said nothing
            client status $id -o json >status.json
            [ "$(grep -o 'sha256:[0-9a-f]*' status.json | sort -u | wc -l)" = 2 ]
            { client status $id; client why $id; client list; client list -o json; } >>status.json
            exits 1 grep -aP '\x00|\\u0000|\\x00|[0-9a-f]{64}:' status.json
            """#),
        FileScenario(
            "status finds an unfinished task by its script, and cancel does not",
            #"""
            echo 'exec sleep 600' >marathon.sh
            id=$(client run -d --here sh marathon.sh)
            [ "$(client status marathon -o name)" = "$id" ]
            exits 1 client cancel marathon
            client cancel $id
            """#),
        FileScenario(
            "ignore files and the working directory are honoured",
            #"""
            mkdir sub
            touch kept a.log sub/b.log sub/big
            echo '*.log' >.gitignore
            echo sub/big >.magpieignore
            found=$(client run --here find . -type f | sort | xargs)
            [ "$found" = './.gitignore ./.magpieignore ./kept' ]
            [ "$(client run --here --workdir /etc sh -c 'pwd; ls /work/kept' | xargs)" = '/etc /work/kept' ]
            """#),
        FileScenario(
            "the files belong to the task's user, in an image too",
            #"""
            mkdir -m 700 private
            echo in >private/in
            chmod 600 private/in
            task='read word <private/in; echo $word $(id -u) >private/out; echo >>private/in; : >top'
            client run --here --user nobody sh -c "$task"
            holds private/out 'in 65534'
            client run --here --image "$IMAGE" --user 77:78 sh -c "$task"
            holds private/out 'in 77'
            [ "$(stat -c %u private/out top | xargs)" = '0 0' ]
            """#),
    ]

    private static let fidelity = [
        FileScenario(
            "names, modes, times, links and empty folders survive both ways",
            #"""
            mkdir -p tree/empty tree/deep/er
            cd tree
            for name in 'a b' -rf 'new\nline' '\377\376' '\033[2J' '*' 'e\314\201' '\303\251' \
                'back\\slash' ... "$(printf %0255d 0)"
            do printf %s "$name" >"./$(printf -- "$name")"; done
            : >nothing
            head -c 5000000 /dev/urandom >deep/er/large
            ln -s ../nowhere deep/dangling
            ln -s deep/er folder-link
            chmod 755 ./-rf; chmod 400 'a b'; chmod 700 empty
            touch -d '2001-02-03 04:05:06.123456789' nothing deep empty
            touch -h -d '1999-01-01' folder-link
            list='find . -mindepth 1 -printf "%p %y %m %T@ %l\n" | sort | cksum'
            [ "$(client run --here sh -c "$list")" = "$(sh -c "$list")" ]
            cd ..
            client run --upload tree --download copy cp -a tree copy
            diff -r --no-dereference tree copy
            # A download marks a task's link in the digits below a millisecond.
            listed() {
                find $1 -mindepth 1 -printf '%P %y %m %T@ %l\n' |
                    sed -E 's/( l 777 [0-9]+[.]...)[0-9]+/\1/' | sort | cksum
            }
            [ "$(listed copy)" = "$(listed tree)" ]
            """#)
    ]

    private static let comingBack = [
        FileScenario(
            "a failed task's files come back, and nothing local is deleted",
            #"""
            echo old | tee changed removed
            exits 3 client run --here sh -c 'echo new | tee changed added; rm removed; exit 3'
            holds changed new; holds added new; holds removed old
            """#),
        FileScenario(
            "a file that is edited meanwhile is kept",
            #"""
            echo old >notes
            client run --here -v "$SHARED:/shared" sh -c 'echo task >notes; touch /shared/started
                until [ -e /shared/edited ]; do sleep 0.05; done' 2>"$OWN/errors" &
            await test -e "$SHARED/started"
            echo mine >notes
            touch "$SHARED/edited"
            wait $!
            holds notes mine; holds notes.task task
            said notes.task
            """#),
        FileScenario(
            "a download that matches nothing fails",
            #"""
            exits 125 client run --download '*.csv' --download made touch made
            said 'matches no file.*\*\.csv'
            [ -e made ]
            said 'to get them, run: client cp [0-9a-f-]+:$'
            # If it matches only what was sent, the task's other files are not lost.
            exits 0 client run --here --name stale --download made sh -c 'echo 2 >made-2'
            said 'wrote others.*made-2.*client cp [0-9a-f-]+:/.held'; [ ! -e made-2 ]
            client cp stale:/.held held; holds held/made-2 2
            exits 0 client run --here --download made sh -c 'mkdir .tool; echo 1 >.tool/log'
            if said others; then false; fi
            """#),
        FileScenario(
            "files are copied from a running task",
            #"""
            echo in >input
            id=$(client run -d --here sh -c 'echo half >part; echo up; exec sleep 600')
            await logged $id up
            client cp $id: so-far/
            [ "$(ls so-far)" = part ]
            holds so-far/part half
            client cp $id:input again
            holds again in
            exits 64 client cp $id:../etc/passwd passwd
            client cancel $id
            """#),
    ]

    private static let badInput = [
        FileScenario(
            "links that a task leaves are never followed",
            #"""
            mkdir -p here/sub outside
            cd here
            echo mine >../outside/file
            client run --here ln -s ../outside way-out
            client run --here sh -c 'ln -s /etc/shadow shadow; ln -s /etc etc; mkfifo pipe
                rm way-out; mkdir way-out; echo task >way-out/file'
            [ "$(readlink shadow)" = /etc/shadow ]
            holds ../outside/file mine
            mkdir ../second
            cd ../second
            exits 125 client run --download etc/shadow --download 'etc/*' ln -s /etc etc
            [ -z "$(find . -type f)" ]
            exits 125 client run --download ../x true
            said '\.\.'
            """#),
        FileScenario(
            "a missing path is named, and nothing is submitted",
            #"""
            exits 125 client run --name missing-path --upload no-such-data true
            said no-such-data
            [ "$(client list -o json | grep -c missing-path)" = 0 ]
            """#),
        FileScenario(
            "a full local disk loses neither the local file nor the task's",
            #"""
            mkdir small
            exits 125 unshare --mount sh -c 'mount -t tmpfs -o size=256k none small; cd small
                echo old >file
                client run --name too-large --here sh -c "seq 300000 >file"; code=$?
                cp -a . ../left; exit $code'
            said 'space|full'
            [ "$(ls -A left)" = file ]
            holds left/file old
            client cp too-large: roomy/
            seq 300000 | cmp - roomy/file
            """#),
    ]
}

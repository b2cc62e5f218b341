import Foundation
import TestSupport
import Testing

/// Arrays, tested with the client's commands, mostly through a node that runs no tasks itself.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ArrayTests {
    @Test func `arrays run, print, return files, stop and are retried`() async throws {
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks"]]) { cluster in
            await FileScenario.run(ArrayTests.scenarios, in: cluster)
        }
    }

    /// Large cancels have a cluster of their own.
    ///
    /// Each costs an unoptimised daemon seconds of CPU time. Under load its peer may declare it
    /// dead meanwhile, and other scenarios would then miss their output and files.
    @Test func `a closed pipe, Ctrl-C and a label cancel an array`() async throws {
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks"]]) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            try await shell.run(
                #"""
                client run --name piped --array 1-100000 --max-parallel 1 echo line | head -1
                exits 143 client wait piped
                env --default-signal=INT client run --id-file id --name stopped --array 1-9 --max-parallel 1 sleep 600 &
                await test -s id
                await sh -c 'client list --name stopped | grep -q "1 running"'
                kill -INT $!
                exits 143 wait $!
                id=$(client run -d -l big=1 --array 1-1000000 --chunk 200 --max-parallel 1 sleep 600)
                client cancel --label big=1
                exits 143 client wait $id
                said '1000000 canceled'
                exits 1 client cancel --label big=1
                """#)
        }
    }

    /// A full pipe holds the client up.
    ///
    /// That takes the whole log, so there is only one node: if a second were declared dead under
    /// load, the client would get just the log's end, which fits into the pipe.
    @Test func `a Ctrl-C stops a client that has results of an ended run to fetch`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            try await shell.run(
                #"""
                trap 'cat errors >&2' EXIT
                for options in '--array 1-2' ''; do
                    rm -f id stuck; mkfifo stuck; exec 3<>stuck
                    env --default-signal=INT client run --id-file id --download f $options \
                        sh -c 'seq 30000 | tee f' >stuck 2>errors 3<&- &
                    await test -s id; client wait $(cat id)
                    press() { kill -INT $! || :; grep -q canceling errors; }
                    await press; await grep -q 'has ended' errors
                    # Only a single task needs one more press.
                    [ -n "$options" ] || press
                    exits 130 wait $!; grep 'has ended, but' errors
                done
                """#)
        }
    }

    private static let scenarios = [
        FileScenario(
            "stats shows each running chunk",
            #"""
            id=$(client run -d --name measured --array 3-8 --chunk 2 --max-parallel 2 sleep 600)
            shown() { [ "$(client stats --name measured -o name | xargs)" = "$1" ]; }
            await shown "${id}_3 ${id}_5"
            client cancel $id
            """#),
        FileScenario(
            "a script is sent along, and each member's output is whole",
            #"""
            printf '#!/bin/sh\ni=$MAGPIE_ARRAY_INDEX; echo a$i; echo e$i >&2; echo b$i\n' >sim.sh
            chmod +x sim.sh
            exits 0 client run --array 1-9:4 --keep-order ./sim.sh >out
            [ "$(xargs <out)" = 'a1 b1 a5 b5 a9 b9' ]
            exits 0 client run --array 1-200 --chunk 64 --tag --name sweep ./sim.sh >out
            [ "$(paste - - <out | sort -n)" = "$(seq 200 | sed 's/.*/&\ta&\t&\tb&/')" ]
            [ "$(grep -cP '^(\d+)\te\1$' "$OWN/errors")" = 200 ]
            id=$(client list --name sweep -o name)
            [ "$(client logs --stdout ${id}_17 | xargs)" = 'a17 b17' ]
            [ "$(client logs --stderr $id 2>&1)" = "$(seq -f e%g 200)" ]
            client list --name sweep | grep -F '[200 complete] ./sim.sh'
            """#),
        FileScenario(
            "{} is the index, unless the command has its own use for it",
            #"""
            for chunk in 1 2; do
                [ "$(exits 0 client run --array 0,7,4000000 --chunk $chunk --keep-order echo {} | xargs)" = '0 7 4000000' ]
                [ "$(grep -c 'stays as it is' "$OWN/errors")" = 0 ]
            done
            [ "$(client run --array 3 sh -c 'echo "d={}" $0' {})" = 'd={} 3' ]
            [ "$(client run --array 3 find /dev/null -exec echo {} +)" = /dev/null ]
            printf '#!/bin/sh\necho $MAGPIE_ARRAY_INDEX $1\n' >fit; chmod +x fit
            [ "$(client run --array 3 ./fit out/{})" = '3 out/3' ]
            exits 125 client run --array 1-3 sh -c 'mkdir out; echo {} >out/{}.txt'
            cure=$(sed -n 's/.*; write \(.*\) in its place.*/\1/p' "$OWN/errors")
            client run --here --array 1-3 sh -c "mkdir out; echo $cure >out/$cure.txt"; holds out/2.txt 2
            """#),
        FileScenario(
            "entries stay text, and files come back without loss",
            #"""
            printf '#!/bin/sh\ncp "$1" "$1.mp3"; echo "$MAGPIE_ENTRY" >last\n' >encode
            chmod +x encode
            echo 1 >'a b.wav'; echo 2 >'$(c).wav'
            find . -name '*.wav' | exits 125 client run --here --name wav --each-line - ./encode {}
            holds 'a b.wav.mp3' 1; holds '$(c).wav.mp3' 2
            said 'kept last, which another member wrote'
            [ "$(cat last last.task-? | sort | xargs -d '\n')" = './$(c).wav ./a b.wav' ]
            exits 125 client cp --force wav: all/
            [ "$(ls all | wc -l)" = 4 ]
            client cp "$(client list --name wav -o name)_2": one/
            [ "$(ls one | wc -l)" = 2 ]
            printf '\357\273\277x\r\n\r\ny\r\nz' >list
            [ "$(client run --each-line list --array 2-3 --chunk 2 --tag echo {})" = "$(printf 'y\ty\nz\tz')" ]
            exits 125 client run --each-line list --array 4 echo {}
            said 'no entry 4'
            """#),
        FileScenario(
            "failed members are named, and only they run again",
            #"""
            exits 1 client run --name odd --array 1-6 --chunk 3 \
                sh -c 'echo $MAGPIE_ARRAY_INDEX; case $MAGPIE_ARRAY_INDEX in 2|6) exit 7; esac'
            id=$(client list --name odd -o name)
            said 'member 6 failed.* 7'; said 'failed members: 2, 6$'; said "client retry $id"
            client status $id | grep -E '^Failed: +2,6$'
            client status ${id}_2 -o json | grep '"exit_code" : 7'
            again=$(client retry $id)
            exits 1 client wait $again
            [ "$(client logs $again | xargs)" = '2 6' ]
            exits 1 client run --array 1-1000 --max-parallel 1 --max-failures 1 false
            said ' canceled'
            """#),
    ]
}

extension FileScenario {
    /// Runs scenarios side by side, each in its own folder, through the cluster's first node.
    static func run(_ scenarios: [FileScenario], in cluster: TestCluster) async {
        await withTaskGroup(of: Void.self) { group in
            for (index, scenario) in scenarios.enumerated() {
                let shell = UserShell(
                    folder: cluster.folder.appendingPathComponent("user\(index)"),
                    node: cluster.nodes[0])
                group.addTask {
                    do { try await shell.run(scenario.script) } catch {
                        Issue.record("\(scenario.name): \(error)")
                    }
                }
            }
        }
    }
}

import TestSupport
import Testing

/// No output file is silently lost on the way from an array to its retries and its dependent tasks.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct OutputTests {
    @Test func `outputs are kept through retries and clashes, or their loss is reported`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            await FileScenario.run(OutputTests.scenarios, in: cluster)
        }
    }

    /// Defines `sweep OPTIONS…`, which submits an array of five members; member 3 fails once, and
    /// member 4 twice.
    ///
    /// A member that fails leaves its file half-written. `gather ID` prints the files that a
    /// dependent task receives.
    private static let sweep = #"""
        runs=$(dirname "$OWN")/shared/$(basename "$OWN"); mkdir -m 777 "$runs"
        sweep() {
            client run -d -v "$runs:/runs" --download out --array 1-5 "$@" sh -c '
                i=$MAGPIE_ARRAY_INDEX; echo >>/runs/$i; mkdir -p out; echo half >out/$i
                case $i:$(wc -l </runs/$i) in 3:1 | 4:[12]) exit 1; esac; echo $i >out/$i'
        }
        gather() { client run --upload-from $1 sh -c 'echo $(cat out/*)'; }

        """#

    private static let retries = ["1", "2", "5"].map { size in
        FileScenario(
            "a retry of a retry has the files of all members, with --chunk \(size)",
            sweep + #"""
                first=$(sweep --chunk \#(size)); exits 1 client wait $first
                second=$(client retry $first); exits 1 client wait $second
                third=$(client retry $second); client wait $third
                [ "$(gather $third)" = '1 2 3 4 5' ]
                client cp $third: all/
                [ "$(cat all/out/* | xargs)" = '1 2 3 4 5' ]
                [ "$(client cp $third:out/4 -)$(client cp $third:out/1 -)" = 41 ]
                client status $third | grep '^Retry of: '
                """#)
    }

    private static let scenarios =
        retries + [
            FileScenario(
                "the retry of one member says that another is missing",
                sweep + #"""
                    first=$(sweep); exits 1 client wait $first
                    exits 0 client retry ${first}_3 >id; said 'leaves out 1 of the members'
                    exits 0 gather $(cat id) >found; said 'left out 1 of the members'
                    holds found '1 2 3 5'
                    exits 0 client cp $(cat id): all/; said 'left out 1 of the members'
                    """#),
            FileScenario(
                "files of one name are all kept, as cp keeps them",
                #"""
                array=$(client run -d --download . --array 1-4 sh -c 'echo $MAGPIE_ARRAY_INDEX >out.txt; echo 0 >same')
                exits 0 client run --name clash --upload-from $array sh -c 'grep . *' >found
                said "kept as 'out.txt.task-2' and 2 more"
                exits 125 client cp $array: all/
                [ "$(cd all; grep . *)" = "$(cat found)" ]; [ $(wc -l <found) = 5 ]
                [ $(client status clash | grep -c 'out.txt.task-2') = 1 ]
                each=$(client run -d --upload-from $array --array 1-2 true)
                exits 0 client wait $each; said out.txt.task-2
                client status $each | grep '^Notice: .*out.txt.task-2'
                long=$(client run -d --upload-from $array sleep 600)
                await sh -c "client status $long | grep out.txt.task-2"
                client cancel $long
                """#),
            FileScenario(
                "two parents and an upload bring one name",
                #"""
                a=$(client run -d --download . sh -c 'echo a >f'); b=$(client run -d --download . sh -c 'echo b >f')
                echo own >f
                exits 0 client run --upload f --upload-from $a --upload-from $b sh -c 'echo $(cat f*)' >found
                holds found 'b a'; said "kept as 'f.task-.*replaced the uploaded 'f'"
                """#),
            FileScenario(
                "members of one chunk share a folder, as in a loop",
                #"""
                job='i=$MAGPIE_ARRAY_INDEX; echo $i >scratch; echo $i >>all.txt; echo $i >out.txt'
                exits 0 client run --download '*.txt' --array 1-4 --chunk 4 sh -c "$job"
                holds out.txt 4; holds all.txt "$(seq 4)"; [ ! -e scratch ]
                """#),
            FileScenario(
                "wait exits as run does when files were not stored",
                #"""
                deep='[ "${MAGPIE_ARRAY_INDEX:-2}" != 2 ] || mkdir -p $(printf "d/%.0s" $(seq 300))'
                touch f
                exits 125 client run --name deep --upload f sh -c "$deep"
                exits 125 client wait deep; said 'not stored'
                exits 7 client wait $(client run -d --upload f sh -c "$deep; exit 7"); said 'not stored'
                exits 125 client run --name deeps --upload f --array 1-3 sh -c "$deep"; said 'member 2 were not stored'
                id=$(client list --name deeps -o name)
                exits 125 client wait $id; said 'not stored.*member 2'
                exits 125 client wait ${id}_2
                exits 0 client wait ${id}_1
                """#),
        ]
}

import TestSupport
import Testing

/// Tests task dependencies through the client's commands, against real daemons.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct DependencyTests {
    @Test func `tasks wait for their parents and get their files`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            await FileScenario.run(DependencyTests.scenarios, in: cluster)
        }
    }

    private static let scenarios = [
        FileScenario(
            "a pipeline of a task, an array and a local script",
            #"""
            printf '#!/bin/sh\ncat out/* >sum; ls\n' >gather.sh
            chmod +x gather.sh
            first=$(client run -d --download . sh -c 'echo seed >seed')
            client run -d --name middle --upload-from $first --array 1-3 --chunk 2 \
                sh -c 'mkdir -p out; i=$MAGPIE_ARRAY_INDEX; echo $(cat seed)$i >out/$i; touch junk'
            [ "$(client run --upload-from middle:out --download sum ./gather.sh | xargs)" = 'gather.sh out sum' ]
            [ "$(xargs <sum)" = 'seed1 seed2 seed3' ]
            client cp middle:out renamed
            [ "$(ls renamed | xargs)" = '1 2 3' ]
            """#),
        FileScenario(
            "the parent's end decides, and the wait is explained",
            #"""
            parent=$(client run -d --name prepare sleep 600)
            good=$(client run -d --after $parent true)
            rescue=$(client run -d --after-failure $parent true)
            client run --after-any $parent,$good echo cleaned >out 2>errors &
            await grep -q "waits for task $parent (prepare) to end, for task $good to end" errors
            client why $good | grep $parent
            client status $good | grep "^After: .*$parent (prepare) must complete"
            await client kill -s KILL $parent
            wait $!
            holds out cleaned
            client wait $rescue
            exits 143 client wait $good
            said $parent
            for unknown in nobody 01900000-0000-7000-8000-000000000001; do
                exits 125 client run --after $unknown true
                said $unknown
            done
            """#),
    ]
}

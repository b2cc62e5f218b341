import TestSupport
import Testing

/// Tests `client run --at` against real daemons.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct DelayedStartTests {
    @Test func `tasks wait for their start time`() async throws {
        try await TestCluster.run(of: 2) { cluster in
            await FileScenario.run(DelayedStartTests.scenarios, in: cluster)
        }
    }

    private static let scenarios = [
        FileScenario(
            "a task and an array do not start early",
            #"""
            due=$(($(date +%s) + 3))
            client run --at "$(date -d @$due '+%F %T')" --array 1-2 date +%s >members &
            client run --at +3s date +%s >task
            wait $!
            [ "$(cat task members | wc -l)" = 3 ]
            [ "$(sort -n task members | head -1)" -ge $due ]
            """#),
        FileScenario(
            "the wait is explained, and can be canceled and retried",
            #"""
            id=$(TZ=UTC-9 client run -d --at 2999-01-01T09:00 true 2>errors)
            grep 'waits until 2999-01-01T09:00:00+09:00' errors
            client why $id | grep 'waits until 2999-01-01T00:00:00Z'
            client status $id | grep 'waits until 2999-01-01T00:00:00Z'
            client cancel $id
            exits 143 client wait $id
            again=$(client retry $id 2>errors)
            grep 'kept the start time 2999' errors
            client cancel $again
            exits 3 client run --at 2020-01-01 sh -c 'exit 3'
            said 'does not wait'
            exits 125 client run --at 90m true
            said +90m
            """#),
    ]
}

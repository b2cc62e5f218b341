import Foundation
import TestSupport
import Testing

@Suite(.sharesCore, .needsContainers, .needs("git"), .timeLimit(.minutes(30)))
struct InheritedSignalTests {
    @Test func `daemon and client learn how their children end if a parent ignores SIGCHLD`()
        async throws
    {
        try await TestCluster.run(of: 1, entrance: ["/usr/bin/env", "--ignore-signal=CHLD"]) {
            let shell = UserShell(
                folder: $0.folder.appendingPathComponent("user"), node: $0.nodes[0])
            try await shell.run(
                """
                git init -q; echo '*.dat' >.gitignore; echo tracked >a.dat; git add -f a.dat
                [ "$(env --ignore-signal=CHLD client run --here cat a.dat)" = tracked ]
                """)
        }
    }
}

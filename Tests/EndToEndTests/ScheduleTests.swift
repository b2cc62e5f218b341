import Foundation
import TestSupport
import Testing

/// Tests the `client schedule` commands against real daemons.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ScheduleTests {
    @Test func `a schedule is managed through any node, and outlives the node that accepted it`()
        async throws
    {
        try await TestCluster.run(
            of: 3, options: TestCluster.shortLease,
            preparing: { cluster in
                for node in cluster.nodes { await node.set("TZDIR", to: cluster.shared.path) }
            }
        ) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            let other = shell.through(cluster.nodes[1])
            try await shell.run(ScheduleTests.adding)
            try await other.run(ScheduleTests.managing)
            try await eventually("all nodes vote") {
                try await cluster.members(seenBy: cluster.nodes[0]).count(where: \.voter) == 3
            }
            try writeZone(to: cluster.shared.appendingPathComponent("Soon"), minuteStartsIn: 3)
            try await shell.through(cluster.nodes[2]).run(
                "client schedule add tick --cron '* * * * *' --tz Soon ./job.sh tick")
            await cluster.nodes[2].kill()
            try await other.run(
                #"""
                await shows runs tick ' complete '
                logged $(client schedule runs tick -o name | head -1) 'tick '
                shows list 'tick .* complete '
                """#.withShows)
        }
    }

    @Test func `a schedule runs in the hour that clocks repeat, and each run knows its due time`()
        async throws
    {
        try await TestCluster.run(
            of: 1, preparing: { await $0.nodes[0].set("TZDIR", to: $0.shared.path) }
        ) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            try writeRepeatingZone(to: cluster.shared.appendingPathComponent("Back"))
            try await shell.run(
                #"""
                client schedule add tick --cron '* * * * *' --tz Back printenv MAGPIE_DUE_TIME
                ran() { client schedule runs tick | grep ' complete '; }
                await ran
                run=$(client schedule runs tick -o name | head -1)
                due=$(client logs $run)
                client schedule runs tick -o json | grep "\"due\" *: *\"$due\""
                client schedule add fail --cron @yearly sh -c 'printenv MAGPIE_DUE_TIME; false'
                run=$(client schedule run-now fail)
                exits 1 client wait $run
                again=$(client retry $run)
                exits 1 client wait $again
                logged $again "$(client logs $run | grep Z)"
                """#)
        }
    }

    /// Writes a time zone file whose clocks have just gone back an hour, and whose next minute
    /// starts in 5 s.
    private func writeRepeatingZone(to file: URL) throws {
        let now = Int(Date().timeIntervalSince1970)
        let offset = 60 - (now + 5) % 60
        func bytes(_ value: Int, _ count: Int) -> [UInt8] {
            (0..<count).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        }
        func block(timeSize: Int) -> [UInt8] {
            let header: [UInt8] = Array("TZif2".utf8) + [UInt8](repeating: 0, count: 27)
            let types: [UInt8] = [offset + 3_600, offset].flatMap { bytes($0, 4) + [0, 0] }
            let counts: [UInt8] = [1, 2, 0].flatMap { bytes($0, 4) }
            let transition: [UInt8] = bytes(now - 1, timeSize) + [1]
            return header + counts + transition + types
        }
        try Data(block(timeSize: 4) + block(timeSize: 8) + "\n\n".utf8).write(to: file)
    }

    /// Writes a time zone file whose next minute starts in `seconds`, so that the test need not
    /// wait a full minute.
    private func writeZone(to file: URL, minuteStartsIn seconds: Int) throws {
        let offset = (Int(Date().timeIntervalSince1970) + seconds) % 60
        // A TZif header, and a data block with one local time type and no transitions.
        var block = Array("TZif2".utf8) + [UInt8](repeating: 0, count: 45)
        block[39] = 1
        try Data(block + block + "\nSOON0:00:\(offset)\n".utf8).write(to: file)
    }

    /// A script that adds schedules.
    ///
    /// `--ack 1` stores `job.sh` on only one node, so the node that later gets `run-now` must fetch
    /// it.
    private static let adding = #"""
        printf '#!/bin/sh\necho "$* $SECRET"\n' >job.sh
        chmod +x job.sh
        exits 0 env TZ=CET-1 client schedule add leap --cron '0 0 29 feb *' -e SECRET=hidden \
            --ack 1 ./job.sh --tz -h >id
        said 'time zone UTC .*first run: 2...-02-29T01:00:00\+01:00'
        exits 1 client schedule add leap --cron @daily true; said exists
        exits 1 client schedule add bad --cron '0 0 30 2 *' true; said 'never matches'
        exits 1 client schedule add bad --cron @daily --tz ../shared/Soon true; said 'unknown time zone'
        exits 1 client schedule add bad --cron @daily --deadline 1s true; said --deadline
        exits 1 client schedule add bad --cron @daily --memory much true; said 'add: --memory'
        exits 64 client schedule add bad --cron @daily --array 1-3 true; said 'cannot be used'
        exits 64 client schedule add bad --cron @daily -i true; said --stdin
        exits 64 client schedule add bad true --cron @daily; said 'before the command'
        exits 64 client schedule add bad --cron @daily --name other true; said --name
        exits 64 client schedule add --cron @daily; said name
        [ "$(client schedule list -o name)" = leap ]
        """#

    private static let managing = #"""
        await shows list 'leap  *active  *0 0 29 feb \*  *UTC .* root$'
        client schedule status leap | grep -F "add leap --cron '0 0 29 feb *' --tz UTC"
        client schedule status leap -o json >shown
        exits 1 grep hidden shown
        client schedule pause $(cat id)
        shows list 'leap  *paused'
        run=$(client schedule run-now leap)
        client wait $run
        logged $run '\--tz -h hidden'
        shows runs leap "$run .* complete .* run-now"
        client schedule resume leap
        shows list 'leap  *active .* complete '
        exits 1 client schedule rm $(cut -c1-2 id); said 'no schedule'
        client schedule rm $(cut -c25- id)
        exits 1 client schedule run-now leap; said 'no schedule'
        [ -z "$(client schedule list -o name)" ]
        """#.withShows
}

extension String {
    /// This script, preceded by a definition of `shows COMMAND [NAME] PATTERN`, which greps the
    /// output of `client schedule COMMAND [NAME]`.
    fileprivate var withShows: String {
        #"shows() { client schedule $1 ${3:+$2} | grep -e "${3:-$2}"; }"# + "\n" + self
    }
}

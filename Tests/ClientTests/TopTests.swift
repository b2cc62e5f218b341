import StateLiterals
import ControlAPI
import Foundation
import Testing

@testable import APIClient
@testable import Client
@testable import Console

/// How `client top` lays out what a node reports.
struct TopTests {
    /// A cluster whose last node is dead, with terminal escapes in a task's and a submitter's name.
    private static func snapshot(nodeCount: Int) throws -> TopSnapshot {
        let nodes = (1...nodeCount).map { number in
            var node = NodeView(
                id: "\(number)", name: "n\(1_000 + number)", address: "",
                state: number == nodeCount ? "dead" : "alive", eligible: true, voter: number < 3,
                leader: number == 1, running: 3, cpus: 8, memory: 8 << 30, load: 0.5,
                incarnation: 1, version: "", labels: [])
            node.reserved = AmountView(cpus: 4, memory: 2 << 30)
            if number < nodeCount { node.used = AmountView(cpus: 1.5, memory: 1 << 30) }
            return node
        }
        var task = TaskView(
            id: "0123456789ab", state: "running", command: ["echo", "\u{1B}[2J漢字"],
            submitted: "1970-01-01T00:00:00Z")
        task.submitter = "eve\u{1B}]0;\n"
        let health = """
            {"healthy":false,"can_start_work":true,"summary":"Work can start.","tolerance":"No node may fail.",
            "node":"n1001","nodes":2,"alive":1,"accepting":1,"voters":1,"reachable_voters":1,"quorum_margin":0,
            "findings":[{"severity":"failure","code":"node_dead","message":"a node is dead","nodes":[]}]}
            """
        return TopSnapshot(
            health: try JSONDecoder().decode(HealthView.self, from: Data(health.utf8)),
            overview: OverviewView(
                nowMilliseconds: 60_000, node: "n1001", tasks: ["running": 1, "failed": 2],
                members: [:], queued: 70, running: 1, nodes: nodes),
            history: history([0, 1, nil, 35, 70]),
            shares: [
                ShareView(
                    submitter: task.submitter, queued: 70, running: 1,
                    reserved: AmountView(cpus: 4, memory: 0), share: 0.25)
            ], tasks: [task])
    }

    private static func history(_ counts: [Int?]) -> QueueHistoryView {
        let samples = counts.enumerated().compactMap { index, count in
            count.map {
                QueueSampleView(timeMilliseconds: Int64(index) * 2_000, queued: $0, running: 1)
            }
        }
        return QueueHistoryView(nowMilliseconds: 0, intervalSeconds: 2, samples: samples)
    }

    @Test func `the overview shows every part, and users' text as text`() throws {
        let lines = TopPage(try Self.snapshot(nodeCount: 2)).allLines(width: 80)
        let text = lines.dropFirst().map(\.text).joined(separator: "\n")
        #expect(
            text == #"""
                unhealthy: Work can start.
                No node may fail.
                problem: a node is dead

                Queued   70  ▁▂ ▅█  peak 70 in 10s
                Running  1   ██ ██  peak 1 in 10s
                Ended    0 complete, 2 failed, 0 canceled, 0 lost

                NODE   STATE  LOCK    TASKS  CPU USE/RES/ALL         MEMORY USE/RES/ALL
                n1002  dead   voter   3      ░░░░░░░······· -/4/8    ░░░··········· -/2G/8G
                n1001  alive  leader  3      ███░░░░······· 1.5/4/8  ██░··········· 1G/2G/8G

                SUBMITTER     RUNNING  QUEUED  CPUS  MEMORY  SHARE
                eve\x1b]0;\n  1        70      4     0       █████··············· 25 %

                ID            STATE    AGE  TIME  SUBMITTER     NODE  NAME  COMMAND
                0123456789ab  running  1m   -     eve\x1b]0;\n  -     -     echo \x1b[2J漢字
                """#)
    }

    @Test(arguments: [(1, 1), (20, 5), (40, 12), (80, 24), (200, 60), (100, 300)])
    func `200 nodes fit any window, and the dead one stays visible`(width: Int, height: Int) throws
    {
        var page = TopPage(try Self.snapshot(nodeCount: 200))
        for key in ["", "n", "t", "u"] {
            page.press(key)
            let lines = page.lines(width: width, height: height).map(\.text)
            #expect(lines.count == height && lines.allSatisfy { Screen.width(of: $0) <= width })
            if height >= 24, key < "t" { #expect(lines.contains { $0.hasPrefix("n1200  dead") }) }
        }
    }

    @Test func `numbers in node names sort by value`() throws {
        var snapshot = try Self.snapshot(nodeCount: 5)
        for (index, name) in ["n10", "n2", "gpu1", "n1", "n9"].enumerated() {
            snapshot.overview.nodes[index].name = name
        }
        let rows = TopPage(snapshot).allLines(width: 80).map(\.text)
            .drop { !$0.hasPrefix("NODE") }.dropFirst().prefix(5)
        #expect(rows.map { $0.prefix { $0 != " " } } == ["n9", "gpu1", "n1", "n2", "n10"])
    }

    @Test func `keys scroll through all nodes, and stale data says so`() throws {
        var page = TopPage(try Self.snapshot(nodeCount: 200))
        let steps = [
            ("", "… 194 more; press n"), ("n\u{1B}[A", "1-16 of 200"), ("\u{1B}[Bj", "3-18 of 200"),
            (String(repeating: "\u{1B}[6~", count: 20), "185-200 of 200"), ("k", "184-199 of 200"),
            ("\u{1B}", "… 194 more; press n"),
        ]
        for (typed, expected) in steps {
            for key in Keyboard.keys(in: typed) { page.press(key) }
            let lines = page.lines(width: 80, height: 24).map(\.text)
            #expect(lines.contains(expected))
        }
        page.staleness = (.seconds(75), "gone")
        let alarm = page.lines(width: 80, height: 24)[0]
        #expect(alarm.terminalText(usesColor: false) == "STALE for 1m15s: gone")
    }

    @Test(
        arguments: [([], " "), ([0, 0], "▁▁"), ([0, 0, 7, 0, nil, nil, 1, 0], "▁█ ▂")]
            as [([Int?], String)])
    func `a sparkline keeps peaks and gaps`(counts: [Int?], expected: String) {
        #expect(Sparkline(Self.history(counts), \.queued, width: 4).text == expected)
    }
}

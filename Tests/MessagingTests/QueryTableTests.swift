import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// The table of pending requests to peers: log reads, stats, signals and exec commands.
@Suite struct QueryTableTests {
    private static let peer = NodeID(Wide128(high: 1, low: 2))

    private static var counter: QueryCounter {
        var random = SeededGenerator(seed: 1)
        return QueryCounter(using: &random)
    }

    @Test func `queries of clients and of peers share one bound`() {
        var counter = QueryTableTests.counter
        var table = QueryTable<UsageSample, String>(countMax: 2)
        let own = table.add(.client("stats"), &counter)
        #expect(!table.isFull)
        let theirs = table.add(.peer(QueryTableTests.peer, own), &counter)
        #expect(table.isFull && own != theirs)
        table.remove(theirs)
        #expect(!table.isFull)
    }

    @Test func `an answer ends only the client query that it matches, once`() {
        var counter = QueryTableTests.counter
        var table = QueryTable<UsageSample, String>(countMax: 2)
        let own = table.add(.client("stats"), &counter)
        let theirs = table.add(.peer(QueryTableTests.peer, own), &counter)
        let answers = [(theirs, "stats"), (own, "signal"), (own, "stats"), (own, "stats")]
        let ended = answers.map { id, kind in table.removeClientQuery(id) { $0 == kind } }
        #expect(ended == [nil, nil, "stats", nil])
        #expect(table.count == 1)
    }
}

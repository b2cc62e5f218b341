package import Model

/// Identifies one log read; assigned by the core.
package typealias LogReadID = Serial<LogChunk>

/// Identifies one usage query or signal; assigned by the core.
package typealias MeasureID = Serial<UsageSample>

/// Identifies one command of an exec or attach session; assigned by the core.
package typealias ExecQueryID = Serial<ExecSessionReply>

/// Numbers all queries of one process.
package struct QueryCounter: Sendable {
    private var last: UInt64

    /// Starts the query IDs at a random number, so that late replies to an earlier daemon process
    /// match no query.
    package init(using random: inout SeededGenerator) {
        last = random.next() >> 16
    }

    /// A number that no earlier query had.
    package mutating func next() -> UInt64 {
        last += 1
        return last
    }
}

/// The pending queries of one kind: log reads, stats and signals, or exec commands.
///
/// The client's node keeps a `client` entry. If the container runs on another node, the query is
/// forwarded there, and that node keeps a `peer` entry until its runner answers.
package struct QueryTable<Answer, Query: Sendable>: Sendable {
    /// The identifier under which a query and its answer travel.
    package typealias ID = Serial<Answer>

    /// Who waits for the answer.
    package enum Asker: Sendable {
        /// The query comes from a client of this node.
        case client(Query)
        /// The query comes from another node, which uses this ID for it.
        case peer(NodeID, ID)
    }

    private let countMax: Int
    private var askers: [ID: Asker] = [:]

    /// Creates an empty table for at most `countMax` pending queries.
    package init(countMax: Int) {
        self.countMax = countMax
    }

    /// How many queries wait.
    package var count: Int { askers.count }

    /// Whether new queries must be refused.
    package var isFull: Bool { askers.count >= countMax }

    /// Registers a query under a new ID.
    package mutating func add(_ asker: Asker, _ counter: inout QueryCounter) -> ID {
        let id = ID(counter.next())
        askers[id] = asker
        return id
    }

    /// The query with this ID, if a client of this node asked it.
    package func clientQuery(_ id: ID) -> Query? {
        if case .client(let query) = askers[id] { query } else { nil }
    }

    /// Updates a client's query that still awaits more answers.
    package mutating func update(_ id: ID, to query: Query) { askers[id] = .client(query) }

    /// Ends a query; `nil` when it has ended already.
    @discardableResult
    package mutating func remove(_ id: ID) -> Asker? { askers.removeValue(forKey: id) }

    /// Removes and returns a client's pending query, if it satisfies `isMatch`.
    package mutating func removeClientQuery(_ id: ID, where isMatch: (Query) -> Bool) -> Query? {
        guard let query = clientQuery(id), isMatch(query) else { return nil }
        askers[id] = nil
        return query
    }
}

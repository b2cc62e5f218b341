import Model

/// The identifier under which a query and its answer travel.
protocol QueryID: Hashable, Sendable {
    init(_ value: UInt64)
}

extension LogReadID: QueryID {}
extension MeasureID: QueryID {}
extension CallQueryID: QueryID {}

/// Numbers all queries of one process.
struct QueryCounter: Sendable {
    private var last: UInt64

    /// Starts at a random number, so that an answer to an earlier process matches no query.
    init(using random: inout SeededGenerator) {
        last = random.next() >> 16
    }

    mutating func next() -> UInt64 {
        last += 1
        return last
    }
}

/// The queries of one kind that wait for an answer: log reads, stats and signals, or exec commands.
///
/// Only the node that runs a container can answer a query about it. The client's node keeps a
/// `client` entry. If the container is elsewhere it forwards the query, and the other node keeps a
/// `peer` entry while its runner works on it.
struct QueryTable<ID: QueryID, Query: Sendable>: Sendable {
    /// Who waits for the answer.
    enum Asker: Sendable {
        /// A client of this node.
        case client(Query)
        /// Another node, which knows the query by this ID.
        case peer(NodeID, ID)
    }

    private let countMax: Int
    private var askers: [ID: Asker] = [:]

    init(countMax: Int) {
        self.countMax = countMax
    }

    /// How many queries wait.
    var count: Int { askers.count }

    /// Whether new queries must be turned away.
    var isFull: Bool { askers.count >= countMax }

    /// Registers a query under a new ID.
    mutating func add(_ asker: Asker, _ counter: inout QueryCounter) -> ID {
        let id = ID(counter.next())
        askers[id] = asker
        return id
    }

    /// The query with this ID, if a client of this node asked it.
    func clientQuery(_ id: ID) -> Query? {
        if case .client(let query) = askers[id] { query } else { nil }
    }

    /// Replaces a client's query that has had only part of its answers.
    mutating func update(_ id: ID, to query: Query) { askers[id] = .client(query) }

    /// Ends a query; `nil` when it has ended already.
    @discardableResult
    mutating func remove(_ id: ID) -> Asker? { askers.removeValue(forKey: id) }

    /// Ends a client's query if it meets a condition, such as that the right peer has answered.
    mutating func removeClientQuery(_ id: ID, where isMatch: (Query) -> Bool) -> Query? {
        guard let query = clientQuery(id), isMatch(query) else { return nil }
        askers[id] = nil
        return query
    }
}

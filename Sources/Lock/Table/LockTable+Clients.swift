import Model

/// What the lock remembers of its clients, so that a request is applied once.
extension LockTable {
    /// A node's last request and its results, kept to answer repeats.
    struct Client: Hashable, Sendable {
        /// The last request of a node's earlier daemon process.
        ///
        /// That process may still be running, if the newer one is a duplicate.
        struct Instance: Hashable, Sendable {
            var boot: BootID
            var sequence: UInt64
            var results: [LockResult]
        }

        var boot: BootID
        var sequence: UInt64
        var results: [LockResult]
        /// The log index of the request.
        var index: UInt64
        /// The node's earlier daemon processes, oldest first; their requests may still be in
        /// flight.
        var earlier: [Instance] = []

        /// How many of a client's earlier process instances are remembered.
        static let earlierMax = 4

        private static func sizeBytes(of results: [LockResult]) -> Int {
            results.reduce(0) { $0 + $1.sizeBytes }
        }

        /// An upper bound on the size of this client's record in a snapshot.
        var sizeBytes: Int {
            earlier.reduce(64 + Client.sizeBytes(of: results)) {
                $0 + 24 + Client.sizeBytes(of: $1.results)
            }
        }
    }

    /// Whether a request is new, a repeat, or outdated.
    enum Age {
        case fresh
        case repeated([LockResult])
        case stale
    }

    /// Whether a request was applied already.
    func age(of request: LockRequest) -> Age {
        guard !mutation.isOn(.appliesRepetitions), let client = clients[request.client] else {
            return .fresh
        }
        if client.boot == request.boot {
            if request.sequence == client.sequence { return .repeated(client.results) }
            return request.sequence < client.sequence ? .stale : .fresh
        }
        guard !mutation.isOn(.forgetsEarlierLives),
            let instance = client.earlier.last(where: { $0.boot == request.boot })
        else { return .fresh }
        if request.sequence == instance.sequence { return .repeated(instance.results) }
        return request.sequence < instance.sequence ? .stale : .fresh
    }

    /// Remembers an applied request in place of its node's last one.
    mutating func remember(_ request: LockRequest, _ results: [LockResult], at index: UInt64) {
        var earlier: [Client.Instance] = []
        if let last = clients[request.client] {
            earlier = last.earlier.filter { $0.boot != request.boot }
            if last.boot != request.boot {
                earlier.append(
                    Client.Instance(boot: last.boot, sequence: last.sequence, results: last.results)
                )
            }
        }
        put(
            Client(
                boot: request.boot, sequence: request.sequence, results: results,
                index: index, earlier: earlier.suffix(Client.earlierMax)),
            for: request.client)
        if clients.count > LockTable.clientsMax { dropOldestClient() }
    }

    /// The most nodes whose last request is remembered.
    ///
    /// Beyond it, the oldest node with no session or claim is forgotten. Its delayed requests then
    /// fail safely, since they refer to an unknown session or claim.
    static let clientsMax = 4_096

    private mutating func dropOldestClient() {
        let present = Set(sessions.values.map(\.node)).union(waiting.keys)
        let oldest = clients.filter { $0.key != .none && !present.contains($0.key) }
            .min { ($0.value.index, $0.key) < ($1.value.index, $1.key) }
        guard let node = oldest?.key else { return }
        put(nil, for: node)
        lastSessions[node] = nil
    }
}

extension LockResult {
    /// An upper bound on the encoded size.
    var sizeBytes: Int {
        switch self {
        case .opened(let kept, _, _): 24 + 32 * kept.count
        case .closed(let outcome, _): 32 + outcome.reason.bytes.count
        case .held: 48
        case .granted: 32
        case .succeeds, .backingOff, .done, .collected, .noSession, .alive, .full, .overtaken: 16
        }
    }
}

extension LockTable.Client: WireCodable {
    func encode(into writer: inout ByteWriter) {
        boot.encode(into: &writer)
        writer.varint(sequence)
        writer.varint(index)
        writer.list(results) { $1.encode(into: &$0) }
        writer.list(earlier) {
            $1.boot.encode(into: &$0)
            $0.varint($1.sequence)
            $0.list($1.results) { $1.encode(into: &$0) }
        }
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        boot = try BootID(from: &reader)
        sequence = try reader.varint()
        index = try reader.varint()
        results = try LockTable.Client.results(&reader)
        earlier = try reader.list(max: LockTable.Client.earlierMax) {
            (reader) throws(CodecError) in
            let boot = try BootID(from: &reader)
            let sequence = try reader.varint()
            return Instance(
                boot: boot, sequence: sequence, results: try LockTable.Client.results(&reader))
        }
    }

    private static func results(
        _ reader: inout ByteReader
    ) throws(CodecError) -> [LockResult] {
        try reader.list(max: LockConfiguration.operationsMax) { (reader) throws(CodecError) in
            try LockResult(from: &reader)
        }
    }
}

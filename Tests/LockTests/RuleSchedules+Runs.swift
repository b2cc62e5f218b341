import Model

@testable import Lock
@testable import LockHarness

// MARK: - Runs of a schedule

extension RuleSchedules {
    /// Scenario: run 7 is held, and a node that knows another start of its schedule claims a run.
    func runsOfTwoStarts() -> [String] {
        let rows: [(run: UInt64, origin: UInt64, closed: UInt64?, isGranted: Bool)] = [
            (8, 1, 0, false), (9, 1, 1, false), (6, 1, 3, false),
            (8, 1, 1, true), (8, 1, .max, true), (8, 1, nil, true), (8, 2, 0, true),
        ]
        return [false, true].flatMap { isHolderAway in
            rows.compactMap { row -> String? in
                var driver = TableDriver()
                driver.table.mutation = configuration().mutation
                guard driver.grants(run: 7, of: 1, closed: 0) else { return "nothing was claimed" }
                if isHolderAway { driver.apply([.expireSession(SessionID(7))], of: .none) }
                let isGranted = driver.grants(run: row.run, of: row.origin, closed: row.closed)
                return isGranted == row.isGranted ? nil : "wrong answer to \(row)"
            }
        }
    }
}

extension TableDriver {
    /// Whether a new node gets a run; its request passes through the codec.
    fileprivate mutating func grants(run: UInt64, of origin: UInt64, closed: UInt64?) -> Bool {
        let (node, session) = (LockBench.id(Int(run)), SessionID(run))
        var request = AcquireRequest(
            task: TaskID(Wide128(high: origin, low: run)),
            birth: BirthDot(origin: BootID(origin), sequence: run), restart: .onNodeLoss,
            onPartition: .wait)
        request.closedRunCount = closed
        apply([.openSession(session, keeping: [], after: nil)], of: node)
        let bytes = LockOperation.acquire(request, session).encoded
        guard let operation = try? LockOperation(decoding: bytes),
            case .granted? = apply([operation], of: node).first
        else { return false }
        return true
    }
}

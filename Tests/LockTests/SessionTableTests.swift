import Model
import Testing

@testable import Lock

/// Tests how the lock table tracks sessions and lease lengths.
@Suite struct SessionTableTests {
    private let node = NodeID(Wide128(high: 1, low: 1))
    private let other = NodeID(Wide128(high: 2, low: 2))

    private func open(
        _ session: UInt64, keeping kept: [ContainerID] = [], after last: UInt64? = nil,
        on machine: UInt64 = 0
    ) -> LockOperation {
        .openSession(
            SessionID(session), keeping: kept, after: last.map { SessionID($0) },
            on: MachineID(machine))
    }

    private func acquire(_ task: UInt64, for session: UInt64) -> LockOperation {
        .acquire(
            AcquireRequest(
                task: TaskID(Wide128(high: 7, low: task)),
                birth: BirthDot(origin: BootID(9), sequence: task), restart: .onNodeLoss,
                onPartition: .rerun), SessionID(session))
    }

    @Test func `no session is opened before the log says how long leases are`() {
        var driver = TableDriver(table: LockTable())
        #expect(driver.apply([open(1)], of: node) == [.noSession])
        driver.apply([.setLeaseLength(.seconds(20))], of: .none)
        #expect(
            driver.apply([open(1)], of: node) == [.opened(kept: [], leaseLength: .seconds(20))])
    }

    @Test func `opening a session must name the last session, whether alive or not`() {
        var driver = TableDriver()
        driver.apply([open(1)], of: node)
        #expect(driver.apply([open(2)], of: node) == [.succeeds(SessionID(1))])
        #expect(driver.apply([open(2, after: 9)], of: node) == [.succeeds(SessionID(1))])
        driver.apply([.expireSession(SessionID(1))], of: .none)
        #expect(driver.apply([open(2)], of: node) == [.succeeds(SessionID(1))])
        #expect(
            driver.apply([open(2, after: 1)], of: node)
                == [.opened(kept: [], leaseLength: .seconds(5))])
    }

    @Test func `an expired session is never opened again`() {
        var driver = TableDriver()
        driver.apply([open(1)], of: node)
        driver.apply([.expireSession(SessionID(1))], of: .none)
        #expect(driver.apply([open(1, after: 1)], of: node) == [.noSession])
        #expect(driver.apply([acquire(1, for: 1)], of: node) == [.noSession])
    }

    @Test func `a late opening from an earlier instance does not displace the newer session`() {
        var driver = TableDriver()
        driver.apply([open(1)], of: node)
        // Two instances of the node each try to replace session 1. The first in the log wins.
        driver.apply([open(3, after: 1)], of: node)
        driver.apply([acquire(1, for: 3)], of: node)
        #expect(driver.apply([open(2, after: 1)], of: node) == [.succeeds(SessionID(3))])
        #expect(driver.table.sessions[SessionID(3)]?.claims.count == 1)
    }

    @Test func `a session does not move claims of other nodes`() {
        var driver = TableDriver()
        driver.apply([open(1)], of: node)
        driver.apply([open(2)], of: other)
        driver.apply([acquire(1, for: 1)], of: node)
        let stolen = ContainerID(
            task: TaskID(Wide128(high: 7, low: 1)),
            token: FencingToken(generation: 1, index: driver.index))
        let answer = driver.apply(
            [.openSession(SessionID(3), keeping: [stolen, stolen], after: SessionID(2))], of: other)
        #expect(answer == [.opened(kept: [], leaseLength: .seconds(5))])
        let own = driver.apply(
            [.openSession(SessionID(4), keeping: [stolen, stolen], after: SessionID(1))], of: node)
        #expect(own == [.opened(kept: [stolen], leaseLength: .seconds(5))])
    }

    @Test func `a claim of a node's other machine is freed by forget, or by that machine`() {
        func waiting(_ elsewhere: UInt32) -> [LockResult] {
            [.opened(kept: [], leaseLength: .seconds(5), elsewhere: elsewhere)]
        }
        var driver = TableDriver()
        driver.apply([open(1, after: nil, on: 1)], of: node)
        let request = AcquireRequest(
            task: TaskID(Wide128(high: 7, low: 1)),
            birth: BirthDot(origin: BootID(9), sequence: 1), restart: .onNodeLoss,
            onPartition: .wait)
        driver.apply([.acquire(request, SessionID(1))], of: node)
        #expect(driver.apply([open(2, after: 1, on: 2)], of: node) == waiting(1))
        #expect(driver.apply([.forget(node)], of: other) == [.alive])
        var itself = driver
        #expect(itself.apply([open(3, after: 2, on: 1)], of: node) == waiting(0))
        driver.apply([.expireSession(SessionID(2))], of: .none)
        #expect(driver.apply([.forget(node)], of: other) == [.done])
        #expect(driver.table.waiting.isEmpty)
        for table in [driver.table, itself.table] {
            guard case .open? = table.entries[request.task] else {
                Issue.record("the task is not free")
                return
            }
        }
    }

    @Test(arguments: [RestartPolicy.never, .onNodeLoss])
    func `another machine's claim stays with its session until that expires`(
        restart: RestartPolicy
    ) throws {
        var driver = TableDriver()
        driver.apply([open(1, on: 1)], of: node)
        driver.apply([open(9)], of: other)
        let request = AcquireRequest(
            task: TaskID(Wide128(high: 7, low: 1)),
            birth: BirthDot(origin: BootID(9), sequence: 1), restart: restart, onPartition: .rerun)
        driver.apply([.acquire(request, SessionID(1))], of: node)
        let token = FencingToken(generation: 1, index: driver.index)
        let claim = ContainerID(task: request.task, token: token)
        // A duplicate of the holder replaces the holder's session, while the original may be about
        // to start the task.
        #expect(
            driver.apply([open(2, keeping: [claim], after: 1, on: 2)], of: node)
                == [.opened(kept: [], leaseLength: .seconds(5))])
        let held = LockResult.held(node, token, SessionID(1))
        let canceled = TaskOutcome(kind: .canceled)
        #expect(
            driver.apply(
                [
                    .acquire(request, SessionID(9)),
                    .close(request.task, nil, canceled, birth: request.birth),
                ], of: other) == [held, held])
        // A request with this node ID could come from the original or the duplicate, so it may
        // neither end the claim nor acquire it.
        #expect(
            driver.apply(
                [
                    .acquire(request, SessionID(1)), .release(claim, notBefore: .zero),
                    .close(request.task, token, canceled, birth: nil),
                    .acquire(request, SessionID(2)),
                ], of: node) == [.noSession, .done, .noSession, held])
        #expect(driver.table.problems == [])
        #expect(try LockTable(decoding: driver.table.encoded) == driver.table)
        var back = driver
        #expect(
            back.apply([open(3, keeping: [claim], after: 2, on: 1)], of: node)
                == [.opened(kept: [claim], leaseLength: .seconds(5))])
        #expect(back.table.sessions.keys.sorted() == [SessionID(3), SessionID(9)])
        driver.apply([.expireSession(SessionID(1))], of: .none)
        #expect(driver.table.sessions.keys.sorted() == [SessionID(2), SessionID(9)])
        switch driver.table.entries[request.task] {
        case .closed(let outcome, token, _):
            #expect(restart == .never && outcome.kind == .lost)
            #expect(driver.notices.contains(.closedAsLost(request.task, token, outcome)))
        case .open(token, _, _, _): #expect(restart == .onNodeLoss)
        case let other: Issue.record("\(String(describing: other))")
        }
    }

    // MARK: Lengths of leases

    @Test func `after leases are shortened, the longest length counts until it is settled`() {
        var driver = TableDriver()
        driver.apply([.setLeaseLength(.seconds(2))], of: .none)
        #expect(driver.table.leaseLength == .seconds(2))
        #expect(driver.table.longestLease == .seconds(5))
        driver.apply([.setLeaseLength(.seconds(9))], of: .none)
        #expect(driver.table.longestLease == .seconds(9))
        driver.apply([.setLeaseLength(.seconds(1))], of: .none)
        driver.apply([.settleLeaseLength], of: .none)
        #expect(driver.table.longestLease == .seconds(1))
    }

    @Test func `a lease length of zero is ignored`() {
        var driver = TableDriver()
        driver.apply([.setLeaseLength(.zero)], of: .none)
        #expect(driver.table.leaseLength == .seconds(5))
    }

    @Test func `the lock's clock never goes back`() {
        var driver = TableDriver()
        driver.clock = 9
        driver.apply([open(1)], of: node)
        driver.clock = 4
        driver.apply([acquire(1, for: 1)], of: node)
        #expect(driver.table.clock == 9)
    }
}

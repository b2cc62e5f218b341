import Foundation
import GRDB
import Lock
import Model
import Testing

@testable import NodeIO

/// A single-node lock that persists its state in the daemon's real store.
private struct LockOnDisk {
    let store: DurableStore
    private var node: LockNode
    private var now = Instant(nanoseconds: 1_000_000_000)
    private(set) var isOpen = false
    private(set) var tokens: [TaskID: FencingToken] = [:]
    private(set) var closed = 0

    init(folder: String) throws {
        store = try DurableStore(path: "\(folder)/s.sqlite", done: { _ in })
        node = try LockNode(
            id: NodeID(Wide128(high: 0, low: 1)), bootID: BootID(7),
            configuration: LockConfiguration(profile: .local), restored: DurableImage(),
            isBootstrapNode: true, seed: 5, at: now)
        handle(
            .members([LockMember(id: NodeID(Wide128(high: 0, low: 1)), state: .alive, since: now)]))
        pass(.seconds(2))
        handle(.openSession(keeping: []))
        pass(.seconds(1))
    }

    mutating func pass(_ span: Duration) {
        let end = now + span
        while let due = node.nextDeadline, due <= end {
            now = max(now, due)
            handle(.deadlineReached)
        }
        now = end
    }

    /// Handles an event, completing writes at once: these tests are about rows, not crashes.
    mutating func handle(_ event: LockEvent) {
        var events = [event]
        while !events.isEmpty {
            var effects: [LockEffect] = []
            node.handle(events.removeFirst(), at: now) { effects.append($0) }
            for effect in effects {
                switch effect {
                case .persist(let writes, let ticket):
                    store.submit(writes, PersistTicket(ticket.value))
                    events.append(.persisted(ticket))
                case .sessionOpened: isOpen = true
                case .granted(let task, let token, _, _): tokens[task] = token
                case .closed: closed += 1
                default: break
                }
            }
        }
    }
}

@Suite struct LockOnDiskTests {
    @Test func `rows of the lock's log leave the store, and its file stops growing`() throws {
        let folder =
            FileManager.default.temporaryDirectory.path + "/magpie-lock-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        var lock = try LockOnDisk(folder: folder)
        try #require(lock.isOpen)
        var sizes: [Int] = []
        let perRound = Int(LockConfiguration.compactEvery)
        for round in 0..<4 {
            for number in 1...perRound { run(round * perRound + number, in: &lock) }
            lock.store.flush()
            // The file itself lags behind, by what the WAL has not yet written back.
            let pageCount = try lock.store.database.read {
                try Int.fetchOne($0, sql: "PRAGMA page_count")
            }
            sizes.append(try #require(pageCount) * DurableStore.pageSizeBytes)
        }
        #expect(lock.closed == 4 * perRound)
        let image = try lock.store.load()
        #expect(image[.raftLog].count <= perRound + 64)
        // Once the database has held one full Raft log it reuses that space. It grows only by the
        // 16 bytes of each ID in `CollectedTasks`, which is bounded.
        #expect(sizes[3] - sizes[1] <= 2 * perRound * 16 * 9 / 8)
        #expect(try size(of: "\(folder)/s.sqlite") <= sizes[3])
        // The WAL holds 1,000 pages and the commit that passes them, which may be a whole compaction.
        let walBytesMax = (1_000 * DurableStore.pageSizeBytes + sizes[3]) * 5 / 4
        #expect(try size(of: "\(folder)/s.sqlite-wal") <= walBytesMax)
    }

    private func run(_ number: Int, in lock: inout LockOnDisk) {
        let task = TaskID(Wide128(high: 7, low: UInt64(number)))
        let birth = BirthDot(origin: BootID(99), sequence: UInt64(number))
        lock.handle(
            .acquire([
                AcquireRequest(task: task, birth: birth, restart: .onNodeLoss, onPartition: .rerun)
            ]))
        guard let token = lock.tokens[task] else {
            Issue.record("task \(number) was not granted")
            return
        }
        lock.handle(.close(task, token, TaskOutcome(kind: .complete, exit: ExitStatus(code: 0))))
        lock.handle(.collected([birth]))
        // Flush regularly. Otherwise a busy machine would batch many writes into one large commit,
        // which makes SQLite's WAL grow.
        if number.isMultiple(of: 64) { lock.store.flush() }
        if number.isMultiple(of: 512) { lock.pass(.milliseconds(600)) }
    }

    private func size(of path: String) throws -> Int {
        let attributes = try FileManager.default.attributesOfItem(atPath: path)
        return try #require(attributes[.size] as? Int)
    }
}

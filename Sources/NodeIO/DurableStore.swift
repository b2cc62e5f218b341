import Dispatch
import Foundation
import GRDB
import Glibc
package import Model

/// The node's durable state: an ordered map per space, in one SQLite database.
///
/// It uses one connection and a write-ahead log, and fsyncs every commit. `WriteQueue` decides
/// batching and failure handling, as in the simulator.
package final class DurableStore: @unchecked Sendable {
    let database: DatabaseQueue
    /// Whether the database file did not exist before it was opened.
    let isNew: Bool
    private let queue = DispatchQueue(label: "magpie.store")
    private let lock = NSLock()
    /// The pending writes; guarded by `lock`.
    private var writes = WriteQueue()
    private var isScheduled = false
    /// Whether a delayed commit of membership writes is scheduled.
    private var isPlanned = false
    private let done: Done
    /// The duration of each commit; guarded by `lock`.
    private var commitTimes = DurationHistogram(bounds: DurationHistogram.shortBounds)

    /// How long each transaction took to reach the disk.
    package var syncTimes: DurationHistogram { lock.withLock { commitTimes } }

    /// The page size of a new database.
    ///
    /// A commit writes whole pages, and a task's row has about 1 KB. SQLite's default of 4 KiB
    /// doubles both the writes and the file.
    package static let pageSizeBytes = 1_024

    /// The size to which the write-ahead log shrinks after a large batch.
    ///
    /// SQLite restarts the log after 1,000 pages, so ordinary writes never truncate it.
    package static let logSizeBytesMax = 8 << 20

    /// Called in order with the result of each batch of writes.
    package typealias Done = @Sendable (WriteQueue.Answer) -> Void

    /// Opens or makes the database.
    ///
    /// `done` is called in order with the result of each batch of writes.
    ///
    /// - Throws: `StartFailure` when the file is not a valid database, has a newer format, or can't
    ///   be written.
    package init(path: String, done: @escaping Done) throws {
        try DurableStore.checkFormat(path: path)
        self.done = done
        var configuration = Configuration()
        var status = stat()
        let isNew = stat(path, &status) != 0 && errno == ENOENT
        self.isNew = isNew
        configuration.prepareDatabase { database in
            // Initializing an empty file is one atomic write, so it needs no journal, which would
            // cost extra fsyncs.
            if isNew {
                try database.execute(sql: "PRAGMA page_size = \(DurableStore.pageSizeBytes)")
                try database.execute(sql: "PRAGMA journal_mode = MEMORY")
            }
            try database.execute(sql: "PRAGMA synchronous = NORMAL")
            try database.execute(sql: "PRAGMA journal_mode = WAL")
            try database.execute(sql: "PRAGMA journal_size_limit = \(DurableStore.logSizeBytesMax)")
        }
        // The database holds tasks' environments: make it private, whatever the directory's mode.
        close(open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600))
        do {
            database = try DatabaseQueue(path: path, configuration: configuration)
            try database.writeWithoutTransaction { database in
                // Set a new file up without fsync; committing its first row makes it durable too.
                try database.execute(sql: "PRAGMA synchronous = \(isNew ? "OFF" : "FULL")")
                try database.execute(
                    sql: """
                        CREATE TABLE IF NOT EXISTS record (
                            space INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,
                            checksum INTEGER NOT NULL, PRIMARY KEY (space, key)
                        ) WITHOUT ROWID
                        """)
                if try DurableStore.format(of: database) < DurableStore.format {
                    try database.execute(sql: "PRAGMA user_version = \(DurableStore.format)")
                }
                try database.execute(sql: "PRAGMA synchronous = FULL")
            }
        } catch {
            throw DurableStore.failure(error, opening: path)
        }
    }

    static func failure(_ error: any Error, opening path: String) -> StartFailure {
        let code = (error as? DatabaseError)?.resultCode
        let cause = (error as? DatabaseError)?.message ?? "\(error)"
        let remedy =
            switch code {
            case DatabaseError.SQLITE_FULL, DatabaseError.SQLITE_IOERR:
                "the disk is full or failing; free up space, or repair it"
            case DatabaseError.SQLITE_CANTOPEN, DatabaseError.SQLITE_READONLY,
                DatabaseError.SQLITE_PERM:
                "run as the file's owner"
            case DatabaseError.SQLITE_BUSY, DatabaseError.SQLITE_LOCKED:
                "another program has it open; stop that program"
            default:
                "the file is corrupt; \(DurableDamage.remedy)"
            }
        var failure = StartFailure(
            "\(path): could not open the node's database (\(cause)); \(remedy)")
        failure.isDamage = isDamageCode(error)
        return failure
    }

    /// How long membership writes are delayed, to batch them.
    private static let newsWait: DispatchTimeInterval = .milliseconds(250)

    /// Queues a write, and returns at once.
    ///
    /// Membership writes are delayed for `newsWait` or until another write, to avoid many tiny
    /// commits while a cluster forms. This is safe: nothing waits for them, and peers have the same
    /// data.
    package func submit(_ changes: [DurableWrite], _ ticket: PersistTicket) {
        let isNews = !changes.isEmpty && changes.allSatisfy { $0.space == .membership }
        guard isNews else { return enqueue { $0.submit(changes, ticket) } }
        let starts = lock.withLock {
            writes.submit(changes, ticket)
            defer { isPlanned = true }
            return !isScheduled && !isPlanned
        }
        if starts { queue.asyncAfter(deadline: .now() + DurableStore.newsWait) { self.commit() } }
    }

    /// Accepts writes again; call this once the core has been told of `failure`.
    package func resume(after failure: WriteQueue.Failure) {
        enqueue { $0.resume(after: failure) }
    }

    private func enqueue(_ change: (inout WriteQueue) -> Void) {
        let starts = lock.withLock {
            change(&writes)
            defer { isScheduled = true }
            return !isScheduled
        }
        if starts { queue.async { [self] in commit() } }
    }

    /// Waits until every submitted write is on disk or has failed.
    package func flush() {
        queue.sync { commit() }
    }

    private func commit() {
        while true {
            let step = lock.withLock {
                let step = writes.next()
                if step == nil {
                    isScheduled = false
                    isPlanned = false
                }
                return step
            }
            switch step {
            case nil: return
            case .tell(let answer): done(answer)
            case .perform(let batch):
                let begin = ContinuousClock.now
                let error = attempt(batch)
                lock.withLock { commitTimes.add(.now - begin) }
                done(lock.withLock { writes.finish(error) })
            }
        }
    }

    /// Performs writes in one transaction; returns the error text, or `nil` on success.
    private func attempt(_ batch: [WriteQueue.Write]) -> String? {
        do {
            try database.write { database in
                for change in batch.lazy.flatMap(\.changes) {
                    try DurableStore.perform(change, on: database)
                }
            }
            return nil
        } catch {
            return "\(error)"
        }
    }

    static func perform(_ write: DurableWrite, on database: Database) throws {
        switch write {
        case .put(let space, let key, let value):
            let statement = try database.cachedStatement(
                sql: "INSERT OR REPLACE INTO record VALUES (?, ?, ?, ?)")
            try statement.execute(arguments: [
                Int(space.rawValue), Data(key), Data(value), checksum(key, value),
            ])
        case .delete(let space, let key):
            let statement = try database.cachedStatement(
                sql: "DELETE FROM record WHERE space = ? AND key = ?")
            try statement.execute(arguments: [Int(space.rawValue), Data(key)])
        case .deleteRange(let space, let from, let to):
            if let to {
                try database.execute(
                    sql: "DELETE FROM record WHERE space = ? AND key >= ? AND key < ?",
                    arguments: [Int(space.rawValue), Data(from), Data(to)])
            } else {
                try database.execute(
                    sql: "DELETE FROM record WHERE space = ? AND key >= ?",
                    arguments: [Int(space.rawValue), Data(from)])
            }
        }
    }

    /// FNV-1a over key and value: detects disk corruption, not tampering.
    static func checksum(_ key: [UInt8], _ value: [UInt8]) -> Int64 {
        Int64(bitPattern: value.fnv1a(after: CollectionOfOne(0xFF).fnv1a(after: key.fnv1a())))
    }
}

extension DurableWrite {
    fileprivate var space: DurableSpace {
        switch self {
        case .put(let space, _, _), .delete(let space, _), .deleteRange(let space, _, _): space
        }
    }
}

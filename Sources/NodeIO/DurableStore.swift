import Dispatch
import Foundation
import GRDB
import Glibc
package import Model

/// The node's durable state: an ordered map per space, in one SQLite database.
///
/// One connection, write-ahead log, every commit synchronised. Which writes go together, and what a
/// failed one takes with it, is decided by `WriteQueue`, as in the simulator.
package final class DurableStore: @unchecked Sendable {
    let database: DatabaseQueue
    /// Whether there was no file when it was opened.
    let isNew: Bool
    private let queue = DispatchQueue(label: "magpie.store")
    private let lock = NSLock()
    /// What is to be written; guarded by the lock.
    private var writes = WriteQueue()
    private var isScheduled = false
    /// Whether a commit is to come that nobody waits for.
    private var isPlanned = false
    private let done: Done
    /// Guarded by the lock.
    private var commitTimes = DurationHistogram(bounds: DurationHistogram.shortBounds)

    /// How long each transaction took to reach the disk.
    package var syncTimes: DurationHistogram { lock.withLock { commitTimes } }

    /// Told in order which writes are on disk, or why they are not.
    package typealias Done = @Sendable (WriteQueue.Answer) -> Void

    /// Opens or makes the database.
    ///
    /// `done` is told in order which writes are on disk, or failed together.
    ///
    /// - Throws: `StartFailure` when the file is no database of ours, or can't be written.
    package init(path: String, done: @escaping Done) throws {
        self.done = done
        var configuration = Configuration()
        var status = stat()
        let isNew = stat(path, &status) != 0 && errno == ENOENT
        self.isNew = isNew
        configuration.prepareDatabase { database in
            // Of an empty file, one write that is there whole or not at all: it needs no journal, which
            // would be a file more, and more waits for the disk.
            if isNew { try database.execute(sql: "PRAGMA journal_mode = MEMORY") }
            try database.execute(sql: "PRAGMA synchronous = NORMAL")
            try database.execute(sql: "PRAGMA journal_mode = WAL")
        }
        // Tasks' environments are in it: for the owner's eyes, whatever the directory permits.
        close(open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600))
        do {
            database = try DatabaseQueue(path: path, configuration: configuration)
            try database.writeWithoutTransaction { database in
                // The first rows take the table with them to the disk.
                try database.execute(sql: "PRAGMA synchronous = OFF")
                try database.execute(
                    sql: """
                        CREATE TABLE IF NOT EXISTS record (
                            space INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,
                            checksum INTEGER NOT NULL, PRIMARY KEY (space, key)
                        ) WITHOUT ROWID
                        """)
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

    /// How long news of members may wait for more of it.
    private static let newsWait: DispatchTimeInterval = .milliseconds(250)

    /// Takes a write in; returns at once.
    ///
    /// News of members wait a little, unless something else comes: nobody waits for them, others have
    /// them too, and in a cluster that forms each commit would have but one or two.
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

    /// Tries writes again: those that are asked for from now on know of this failure.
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

    /// Waits until everything that was taken in is on disk or has failed.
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

    /// Performs writes in one transaction; says why that failed.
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

    /// FNV-1a over key and value: notices rotten disks, not malice.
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

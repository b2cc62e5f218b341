import Foundation
import GRDB
import Glibc
package import Model

/// Opens a possibly damaged database: keeps the readable rows, and reports what was lost.
extension DurableStore {
    /// Opens or makes the database, and reads all of it.
    ///
    /// Rows with a wrong checksum are removed. A file that SQLite finds corrupt is rebuilt from its
    /// readable rows, and the old file is kept beside it.
    ///
    /// - Throws: `StartFailure` when the file can't be used, or the node's cluster identity is
    ///   damaged; then nothing was changed.
    package static func recover(
        path: String, done: @escaping Done
    ) throws -> (store: DurableStore, image: DurableImage, damage: DurableDamage) {
        let manager = FileManager.default
        var kept: String?
        if !manager.fileExists(atPath: path), manager.fileExists(atPath: newPath(of: path)) {
            kept = try replace(path)
        }
        var opened: DurableStore?
        var failure: (any Error)?
        do {
            opened = try DurableStore(path: path, done: done)
        } catch {
            guard isDamage(error) else { throw error }
            failure = error
        }
        if let store = opened {
            if store.isNew { return (store, DurableImage(), DurableDamage()) }
            var (image, damage) = try store.salvage()
            damage.keptAs = kept
            try checkIdentity(damage, path)
            if damage.cut.isEmpty {
                try store.remove(damage)
                return (store, image, damage)
            }
        }
        return try rebuild(path, closing: opened, failure, done: done)
    }

    /// Whether an error means that SQLite found the file corrupt.
    static func isDamage(_ error: any Error) -> Bool {
        (error as? StartFailure)?.isDamage ?? isDamageCode(error)
    }

    static func isDamageCode(_ error: any Error) -> Bool {
        guard let code = (error as? DatabaseError)?.resultCode else { return false }
        return code == .SQLITE_CORRUPT || code == .SQLITE_NOTADB
    }

    private static func checkIdentity(_ damage: DurableDamage, _ path: String) throws {
        guard damage.concernsIdentity else { return }
        throw StartFailure(
            "\(path): the record of this node's cluster membership is corrupt; "
                + DurableDamage.remedy)
    }

    // MARK: Reading

    /// Returns all intact rows, and a report of the damage.
    ///
    /// A damaged task table row is returned with an empty value, so that the table notices.
    func salvage() throws -> (DurableImage, DurableDamage) {
        var image = DurableImage()
        var damage = DurableDamage()
        for space in DurableSpace.allCases {
            let (rows, lost, isCut) = try rows(of: space)
            let mark = DurableImage.Row(key: DurableStore.lostKey, value: [])
            image[space] = DurableStore.isTable(space) && isCut ? rows + [mark] : rows
            if lost > 0 { damage.rows[space] = lost }
            if isCut { damage.cut.insert(space) }
        }
        return (image, damage)
    }

    /// A placeholder key for rows that were lost entirely; sorts after all task table keys.
    private static let lostKey = [UInt8](repeating: 255, count: 64)

    private static func isTable(_ space: DurableSpace) -> Bool {
        space == .task || space == .context
    }

    private func rows(
        of space: DurableSpace
    ) throws -> (rows: [DurableImage.Row], lost: Int, isCut: Bool) {
        var rows: [DurableImage.Row] = []
        var lost = 0
        do {
            try database.read { database in
                let cursor = try Row.fetchCursor(
                    database,
                    sql: "SELECT key, value, checksum FROM record WHERE space = ? ORDER BY key",
                    arguments: [Int(space.rawValue)])
                while let row = try cursor.next() {
                    guard let key = Data.fromDatabaseValue(row["key"]),
                        let value = Data.fromDatabaseValue(row["value"]),
                        let checksum = Int64.fromDatabaseValue(row["checksum"]),
                        checksum == DurableStore.checksum(Array(key), Array(value))
                    else {
                        lost += 1
                        let key = Data.fromDatabaseValue(row["key"]).map(Array.init) ?? []
                        if DurableStore.isTable(space) {
                            rows.append(DurableImage.Row(key: key, value: []))
                        }
                        continue
                    }
                    rows.append(DurableImage.Row(key: Array(key), value: Array(value)))
                }
            }
        } catch {
            guard DurableStore.isDamageCode(error) else {
                throw DurableStore.failure(error, opening: database.path)
            }
            return (rows, lost, true)
        }
        return (rows, lost, false)
    }

    private static func isLock(_ space: DurableSpace) -> Bool {
        space == .raftLog || space == .raftState || space == .session
    }

    /// Deletes unreadable rows, so that they are reported only once.
    ///
    /// Damaged lock rows stay until the node has recorded that it is no longer a voter. Otherwise a
    /// crash could hide the loss.
    private func remove(_ damage: DurableDamage) throws {
        guard !damage.rows.isEmpty else { return }
        try database.write { database in
            for space in damage.rows.keys.sorted() where !DurableStore.isLock(space) {
                let rows = try Row.fetchAll(
                    database, sql: "SELECT key, value, checksum FROM record WHERE space = ?",
                    arguments: [Int(space.rawValue)])
                for row in rows {
                    let key: Data = row["key"]
                    let value = Data.fromDatabaseValue(row["value"]) ?? Data()
                    let checksum = Int64.fromDatabaseValue(row["checksum"])
                    guard checksum != DurableStore.checksum(Array(key), Array(value)) else {
                        continue
                    }
                    try database.execute(
                        sql: "DELETE FROM record WHERE space = ? AND key = ?",
                        arguments: [Int(space.rawValue), key])
                }
            }
        }
    }

    // MARK: A new file

    /// Where a new database is made before it takes the damaged one's place.
    static func newPath(of path: String) -> String { "\(path).new" }

    /// The file name suffixes of the database and of SQLite's side files.
    private static let suffixes = ["", "-wal", "-shm"]

    /// Rebuilds a damaged database from its readable rows, and keeps the old file beside it.
    ///
    /// This is crash-safe. The next start either finds the damaged file unchanged and starts over,
    /// or finds the complete new file and finishes `replace`.
    private static func rebuild(
        _ path: String, closing damaged: DurableStore?, _ failure: (any Error)?,
        done: @escaping Done
    ) throws -> (store: DurableStore, image: DurableImage, damage: DurableDamage) {
        guard let damaged else {
            throw failure ?? StartFailure("\(path): could not open the database")
        }
        var (rest, damage) = try damaged.salvage()
        if rest[.identity].isEmpty { damage.cut.insert(.identity) }
        try checkIdentity(damage, path)
        try damaged.database.close()
        do {
            try write(rest, damage, to: newPath(of: path))
        } catch {
            throw error as? StartFailure ?? DurableStore.failure(error, opening: path)
        }
        damage.keptAs = try replace(path)
        let store = try DurableStore(path: path, done: done)
        let (image, marks) = try store.salvage()
        try store.remove(marks)
        return (store, image, damage)
    }

    /// Durably writes a damaged database's readable rows into a new database.
    ///
    /// If task table or lock data was lost, a row with a deliberately wrong checksum is added, so
    /// that the loss is detected when the database is next opened.
    static func write(_ image: DurableImage, _ damage: DurableDamage, to path: String) throws {
        // Remove any files left by an earlier, interrupted rewrite of the database.
        for suffix in suffixes { unlink(path + suffix) }
        let store = try DurableStore(path: path, done: { _ in })
        var marked = DurableSpace.allCases.filter {
            isTable($0) && (damage.rows[$0] != nil || damage.cut.contains($0))
        }
        if damage.concernsLock { marked.append(.raftState) }
        try store.database.write { database in
            for space in DurableSpace.allCases {
                for row in image[space] where !row.value.isEmpty {
                    try perform(.put(space, key: row.key, value: row.value), on: database)
                }
            }
            for space in marked {
                try database.execute(
                    sql: "INSERT OR REPLACE INTO record VALUES (?, ?, ?, ?)",
                    arguments: [
                        Int(space.rawValue), Data(lostKey), Data(), checksum(lostKey, []) ^ 1,
                    ])
            }
        }
        // Checkpoint the WAL into the main file, because only that file is renamed.
        _ = try store.database.writeWithoutTransaction { try $0.checkpoint(.truncate) }
        try store.database.close()
    }

    /// Replaces the damaged database with the new one, and keeps the old file beside it.
    ///
    /// Renaming the damaged file is the commit point: after a crash, the next start resumes here.
    private static func replace(_ path: String) throws -> String {
        let manager = FileManager.default
        var number = 1
        while manager.fileExists(atPath: "\(path).damaged-\(number)") { number += 1 }
        if !manager.fileExists(atPath: path) { number = max(1, number - 1) }
        let kept = "\(path).damaged-\(number)"
        let moves: [(String, String)] =
            suffixes.filter { manager.fileExists(atPath: path + $0) }
            .map { (path + $0, kept + $0) } + [(newPath(of: path), path)]
        let folder = URL(fileURLWithPath: path).deletingLastPathComponent().path
        for (old, new) in moves {
            // Each rename is fsynced before the next.
            guard isSynced(folder), rename(old, new) == 0, isSynced(folder) else {
                let cause = String(cString: strerror(errno))
                throw StartFailure(
                    "\(path): the database is corrupt and could not be replaced (\(cause))")
            }
        }
        return kept
    }

    /// Fsyncs a directory; on failure returns `false` and sets `errno`.
    package static func isSynced(_ folder: String) -> Bool {
        let descriptor = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        return fsync(descriptor) == 0
    }
}

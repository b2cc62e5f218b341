import GRDB
import Model

/// The format number of a node's data, which is SQLite's `user_version`.
extension DurableStore {
    /// The format that this release writes: 1,000 × major + minor of the release that began it.
    ///
    /// Raise it when the previous release would misread the data directory. Releases up to 0.8.0
    /// left it at 0.
    package static let format = 9

    /// Refuses a database of a newer format, without changing it.
    ///
    /// A file that is missing or cannot be read passes; opening it reports the cause.
    package static func checkFormat(path: String) throws(StartFailure) {
        var configuration = Configuration()
        configuration.readonly = true
        let queue = try? DatabaseQueue(path: path, configuration: configuration)
        guard let found = try? queue?.read({ try format(of: $0) }), found > format else { return }
        let release = "\(found / 1_000).\(found % 1_000).0"
        throw StartFailure(
            "\(path) has the format of Magpie \(release), and this daemon is "
                + "\(SoftwareVersion.text); run \(release) or later")
    }

    static func format(of database: Database) throws -> Int {
        try Int.fetchOne(database, sql: "PRAGMA user_version") ?? 0
    }
}

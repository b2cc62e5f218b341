import Foundation
import GRDB
package import Model

extension DurableStore {
    /// How long a reader waits for a daemon that opens or closes the database.
    private static let peekSecondsMax = 5.0

    /// Reads one space of a database that a daemon may have open, and changes no row.
    package static func peek(at space: DurableSpace, path: String) throws -> DurableImage {
        var configuration = Configuration()
        configuration.readonly = true
        configuration.busyMode = .timeout(peekSecondsMax)
        var image = DurableImage()
        image[space] = try DatabaseQueue(path: path, configuration: configuration).read {
            guard try $0.tableExists("record") else { return [] }
            return try Row.fetchAll(
                $0, sql: "SELECT key, value FROM record WHERE space = ? ORDER BY key",
                arguments: [Int(space.rawValue)]
            ).map { row in
                DurableImage.Row(
                    key: Array(Data.fromDatabaseValue(row["key"]) ?? Data()),
                    value: Array(Data.fromDatabaseValue(row["value"]) ?? Data()))
            }
        }
        return image
    }
}

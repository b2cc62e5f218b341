package import ControlAPI
package import Model
import NIOHTTP1

/// The routes for data sets.
extension BlobAPI {
    /// The retained versions of all data sets, or of one, sorted by name and then newest first.
    package func dataSets(named name: String? = nil) async throws -> [DataView] {
        try await connection.call(
            .GET, Connection.path(APIPaths.data, [("name", name)]), timeout: Self.listWait)
    }

    /// Checks that a data set may be uploaded.
    package func check(data name: String, _ sizes: DataCheck) async throws -> DataPlanView {
        try await connection.call(
            .POST, APIPaths.data(name) + "/check", sizes, timeout: Self.treeWait)
    }

    /// Sets a data set's current version to a tree that the node already stores.
    package func put(data name: String, _ tree: FileTree) async throws -> DataView {
        try await repeating {
            try await connection.call(
                .PUT, APIPaths.data(name), TreeView(tree), timeout: Self.treeWait)
        }
    }

    /// Removes a data set, or one of its earlier versions.
    package func remove(data name: String, version: String?) async throws {
        try await connection.ask(
            .DELETE, Connection.path(APIPaths.data(name), [("version", version)]))
    }

    /// The timeout for a node to query all its peers, some of which may not answer.
    private static let listWait: Duration = .seconds(120)
}

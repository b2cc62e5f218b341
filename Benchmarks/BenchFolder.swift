import Foundation

/// A benchmark's temporary folder and its JSON report.
enum BenchFolder {
    /// Creates a temporary folder, passes it to `body`, and removes it even on error.
    static func use(
        _ name: String, below parent: String? = nil,
        _ body: (String) async throws -> Void
    ) async throws {
        let parent = parent ?? FileManager.default.temporaryDirectory.path
        let folder = "\(parent)/magpie-\(name)-\(ProcessInfo.processInfo.processIdentifier)"
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await body(folder)
    }

    /// Prints figures as one JSON object.
    static func print(_ report: [String: Any]) throws {
        let data = try JSONSerialization.data(
            withJSONObject: report, options: [.prettyPrinted, .sortedKeys])
        Swift.print(String(decoding: data, as: UTF8.self))
    }
}

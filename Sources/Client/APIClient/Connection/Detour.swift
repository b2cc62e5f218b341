import Console
import Foundation

/// Remembers for a while which node of a list stood in for the first, so that later commands start there.
struct Detour: Sendable {
    private let file: URL?
    /// What precedes the node's name in the file.
    private let heading: String

    /// After how long the first node is tried first again.
    private static let ageSecondsMax: TimeInterval = 600

    init(of names: [String], _ environment: [String: String]) {
        file = LocalPath.base("XDG_CACHE_HOME", or: ".cache", environment).map {
            URL(fileURLWithPath: "\($0)/magpie/detour")
        }
        heading = names.joined(separator: ",") + "\n"
    }

    var node: String? {
        guard let file,
            let date = try? FileManager.default.attributesOfItem(atPath: file.path)[
                .modificationDate] as? Date, abs(date.timeIntervalSinceNow) < Self.ageSecondsMax,
            let text = try? String(contentsOf: file, encoding: .utf8), text.hasPrefix(heading)
        else { return nil }
        return String(text.dropFirst(heading.count))
    }

    /// A failure costs only time, and is ignored.
    func remember(_ node: String) {
        guard let file else { return }
        try? FileManager.default.createDirectory(
            at: file.deletingLastPathComponent(), withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700])
        try? (heading + node).write(to: file, atomically: true, encoding: .utf8)
    }
}

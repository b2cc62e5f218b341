import Console
import Foundation

/// Briefly remembers the node that a command failed over to, so that later commands try it first.
struct Detour: Sendable {
    private let file: URL?
    /// The failover file's first line: the node list from which the saved node was chosen.
    private let heading: String

    /// How long the failover node is remembered.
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

    /// Saves which node the command failed over to; a failure to save is ignored, since it only
    /// makes later commands slower.
    func remember(_ node: String) {
        guard let file else { return }
        try? FileManager.default.createDirectory(
            at: file.deletingLastPathComponent(), withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700])
        try? (heading + node).write(to: file, atomically: true, encoding: .utf8)
    }
}

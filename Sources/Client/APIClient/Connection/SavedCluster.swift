package import ControlAPI
import Foundation
import Glibc
import OperatingSystem
import Secrets

/// The saved node list of the cluster that `client cluster up` created: one node per line, in the
/// syntax of `--node`.
package struct SavedCluster: Sendable {
    /// The path of the list.
    package let file: String
    private let folder: String

    /// Locates the saved list from the environment's config directory.
    package init(_ environment: [String: String] = ProcessInfo.processInfo.environment) {
        folder = (LoginStore(environment).file as NSString).deletingLastPathComponent
        file = "\(folder)/nodes"
    }

    /// The nodes, such as `ssh://gpu1`; none if no cluster is saved.
    package func read() throws(InvalidInput) -> [String] {
        guard access(file, F_OK) == 0 else { return [] }
        do {
            return try TextFile(path: file).normalizedText.split(separator: "\n")
                .map { TextFile.trimmed(String($0)) }.filter { !$0.isEmpty && !$0.hasPrefix("#") }
        } catch {
            throw InvalidInput("\(file): the file \(error)")
        }
    }

    /// Replaces the list atomically.
    package func write(_ nodes: [String]) throws(InvalidInput) {
        do {
            try FileManager.default.createDirectory(
                atPath: folder, withIntermediateDirectories: true,
                attributes: [.posixPermissions: 0o700])
            try nodes.map { "\($0)\n" }.joined().write(
                toFile: file, atomically: true, encoding: .utf8)
        } catch {
            throw InvalidInput("cannot write \(file): \(error.localizedDescription)")
        }
    }

    /// Forgets the cluster, if one is saved.
    package func remove() throws(InvalidInput) {
        guard unlink(file) != 0, errno != ENOENT else { return }
        throw InvalidInput("cannot remove \(file): \(errorText())")
    }
}

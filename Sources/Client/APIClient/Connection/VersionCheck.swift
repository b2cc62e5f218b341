import AsyncHTTPClient
import ControlAPI
import NIOCore
import NIOHTTP1
import Synchronization

/// Refuses a node whose version is more than one release from this client's (decision 141).
///
/// A node states its version in each response. Releases up to 0.8.0 do not, so such a node is asked
/// once for its API description, which begins with the version.
final class VersionCheck: Sendable {
    /// Whether the API description has shown no reason to refuse the node.
    private let isCleared = Atomic(false)

    /// How much of the API description is searched for the version.
    private static let headSizeBytesMax = 1_024

    /// Checks a node's response; `describe` requests the node's API description.
    ///
    /// - Throws: `Unreachable`, and only if `request` has changed nothing.
    func check(
        _ response: HTTPClientResponse, to request: HTTPClientRequest, from node: String,
        describe: () async throws -> HTTPClientResponse
    ) async throws {
        guard request.method == .GET || response.status.code >= 400 else { return }
        if let stated = response.headers.first(name: APIPaths.versionHeader) {
            return try Self.check(BuildStamp(line: stated), of: node)
        }
        guard !isCleared.load(ordering: .relaxed),
            let head = try? await Self.head(of: describe())
        else { return }
        let words = head.split(separator: "\"").drop { $0 != "version" }
        try Self.check(words.dropFirst(2).first.flatMap { BuildStamp(line: String($0)) }, of: node)
        isCleared.store(true, ordering: .relaxed)
    }

    private static func head(of response: HTTPClientResponse) async throws -> String {
        var bytes: [UInt8] = []
        for try await part in response.body {
            bytes += part.readableBytesView.prefix(headSizeBytesMax - bytes.count)
            if bytes.count == headSizeBytesMax { break }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func check(_ version: BuildStamp?, of node: String) throws(Unreachable) {
        guard let version, !version.works(with: .ownVersion) else { return }
        throw Unreachable(
            node: node,
            cause: "it runs \(version), more than one release from this client's "
                + "\(BuildStamp.ownVersion)",
            remedy: version.isOlder(than: .ownVersion)
                ? "Upgrade the cluster with 'client cluster up', or use a client of \(version)"
                : "Install a client of \(version)")
    }
}

import StateLiterals
import AsyncHTTPClient
import ControlAPI
import Foundation
import NIOCore
import NIOHTTP1
import TestSupport

extension TestNode {
    /// The text of `/metrics`, and its values by name and labels.
    nonisolated func metrics() async throws -> (text: String, samples: [String: Double]) {
        let url = URL(httpURLWithSocketPath: dataDirectory.path + "/api.sock", uri: "/metrics")
        var request = HTTPClientRequest(url: url?.absoluteString ?? "")
        request.headers.add(name: "host", value: "localhost")
        let response = try await HTTPClient.shared.execute(request, timeout: .minutes(5))
        let text = String(buffer: try await response.body.collect(upTo: 1 << 20))
        var samples: [String: Double] = [:]
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            let space = line.lastIndex(of: " ") ?? line.startIndex
            samples[String(line[..<space])] = Double(line[space...].dropFirst())
        }
        return (text, samples)
    }

    /// How many bytes of blobs the daemon has received from a source: `client` or `peer`.
    nonisolated func receivedBytes(from source: String) async throws -> Int {
        let name = "magpie_blob_received_bytes_total{source=\"\(source)\"}"
        guard let bytes = try await metrics().samples[name] else {
            throw NeverHappened(description: "no metric \(name)")
        }
        return Int(bytes)
    }

    /// A task as this node shows it.
    nonisolated func status(of id: String) async throws -> TaskView {
        let reply = try await client("status", id, "-o", "json")
        guard reply.code == 0 else { throw NeverHappened(description: reply.errors) }
        return try JSONDecoder().decode(TaskView.self, from: Data(reply.output.utf8))
    }

    /// Whether the node's disk has a whole tree.
    nonisolated func stores(_ tree: TreeView?) -> Bool {
        guard let hex = tree?.digest?.dropFirst("sha256:".count) else { return false }
        let records = FileManager.default.subpaths(atPath: dataDirectory.path + "/blobs/trees")
        return records?.contains { $0.contains(hex) } ?? false
    }
}

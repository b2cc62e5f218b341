import Foundation
import Glibc
import Model
import Synchronization

@testable import Runner
@testable import Stores

/// A plain-HTTP registry on loopback that serves one layout, and misbehaves as a test says.
final class ScriptedRegistry: Sendable {
    enum Answer: Sendable {
        case usual
        case status(Int)
        case json(String)
        /// The connection closes half-way through the body.
        case cut
        /// Sends nothing until the client disconnects.
        case silence
    }

    let host: String
    private let listener: Int32
    private let layout: String
    private let repository: String
    /// Picks the reply from the path and the number of earlier requests for it.
    private let script: @Sendable (String, Int) -> Answer
    private let heard = Mutex<[String]>([])

    static let isPossible = Programs.locate("skopeo") != nil

    /// Starts a registry in which every tag resolves to the OCI layout's only manifest, or to
    /// `index.json` if the layout has several manifests.
    init(
        _ layout: String, as repository: String = "tool",
        script: @escaping @Sendable (String, Int) -> Answer = { _, _ in .usual }
    ) throws {
        self.layout = layout
        self.repository = repository
        self.script = script
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isOpen = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(listener, $0, size) == 0 && listen(listener, 64) == 0
                    && getsockname(listener, $0, &size) == 0
            }
        }
        guard isOpen else { throw Files.failure("open", "a port") }
        self.listener = listener
        host = "127.0.0.1:\(UInt16(bigEndian: address.sin_port))"
        Thread.detachNewThread { [weak self] in
            while case let connection = accept(listener, nil, nil), connection >= 0 {
                Thread.detachNewThread { [weak self] in
                    self?.serve(connection)
                    close(connection)
                }
            }
            close(listener)
        }
    }

    deinit { shutdown(listener, Int32(SHUT_RDWR)) }

    /// The paths of all requests so far.
    var paths: [String] { heard.withLock { $0 } }

    func reference(_ name: String) throws -> RegistryReference {
        guard let reference = RegistryReference("\(host)/\(name)") else {
            throw RunnerError("'\(name)' is no reference")
        }
        return reference
    }

    private func serve(_ connection: Int32) {
        var buffer = [UInt8](repeating: 0, count: 16 << 10)
        let count = read(connection, &buffer, buffer.count)
        let words = String(decoding: buffer[..<max(count, 0)], as: UTF8.self).split(separator: " ")
        // Anything but a GET is a TLS handshake, which the client tries before plain HTTP. Refuse
        // it.
        guard words.count > 1, words[0] == "GET" else { return send(400, [], to: connection) }
        let path = String(words[1])
        let earlier = heard.withLock { paths in
            defer { paths.append(path) }
            return paths.count { $0 == path }
        }
        switch script(path, earlier) {
        case .status(let code): send(code, Array("try later".utf8), to: connection)
        case .json(let text): send(200, Array(text.utf8), to: connection)
        case .silence: while read(connection, &buffer, buffer.count) > 0 {}
        case .cut: send(200, content(of: path) ?? [], to: connection, isCut: true)
        case .usual:
            let unknown = #"{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}"#
            let content = content(of: path)
            send(content == nil ? 404 : 200, content ?? Array(unknown.utf8), to: connection)
        }
    }

    private func content(of path: String) -> [UInt8]? {
        if path == "/v2/" { return Array("{}".utf8) }
        if path.hasPrefix("/extensions/") { return Array(#"{"signatures":[]}"#.utf8) }
        guard path.hasPrefix("/v2/\(repository)/"), let last = path.split(separator: "/").last
        else { return nil }
        let index = Files.read("\(layout)/index.json") ?? []
        let entries = (try? ImageIndex(index, limits: ImageLimits()).entries) ?? []
        let only = entries.count == 1 ? entries[0].blob.digest : nil
        guard let digest = ImageDigest(String(last)) ?? only, digest != ImageDigest(of: index)
        else { return index }
        return Files.read("\(layout)/blobs/sha256/\(digest.hex)")
    }

    private func send(_ code: Int, _ body: [UInt8], to connection: Int32, isCut: Bool = false) {
        let isIndex = String(decoding: body, as: UTF8.self).contains(#""manifests""#)
        let head = [
            "HTTP/1.1 \(code) Scripted", "Connection: close", "Content-Length: \(body.count)",
            "Content-Type: application/vnd.oci.image.\(isIndex ? "index" : "manifest").v1+json",
            "X-Registry-Supports-Signatures: 1", "", "",
        ].joined(separator: "\r\n")
        let bytes = Array(head.utf8) + body.prefix(isCut ? body.count / 2 : body.count)
        _ = Glibc.send(connection, bytes, bytes.count, Int32(MSG_NOSIGNAL))
    }
}

import Console
import AsyncHTTPClient
import Foundation
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import OperatingSystem

/// The node can't be reached, or the connection broke.
package struct Unreachable: WordedError {
    /// The node as `--node` names it.
    package var node: String
    /// The cause, as text.
    package var cause: String
    /// What the user can do, as a sentence.
    package var remedy: String
    /// Whether connecting failed outright, so that an immediate retry is pointless.
    var isRefused = false
    /// Whether the node's certificate failed verification.
    package var isDistrusted = false
    /// Whether a daemon is running, but this user may not open its socket.
    var isDenied = false
    /// Whether the ssh login might succeed if it could prompt the user.
    var needsPrompt = false

    /// The maximum number of additional unreachable nodes that one error message lists.
    private static let othersShownMax = 4

    /// Whether an error while reading a response means that the connection broke.
    static func isBreak(_ error: any Error) -> Bool {
        error is HTTPClientError || error is HTTPParserError || error is IOError
            || error is NIOSSLError
    }

    /// A failure before anything was sent.
    init(node: String, cause: String, remedy: String) {
        (self.node, self.cause, self.remedy, isRefused) = (node, cause, remedy, true)
    }

    /// Combines the failures of all nodes in a list.
    init(all failures: [Unreachable]) {
        let (first, others) = (failures[0], failures.dropFirst())
        var causes = others.prefix(Self.othersShownMax).map { "nor \($0.node): \($0.cause)" }
        if others.count > causes.count { causes.append("nor \(others.count - causes.count) more") }
        self.init(
            node: first.node, cause: ([first.cause] + causes).joined(separator: "; "),
            remedy: first.remedy)
    }

    init(node: String, _ error: any Error) {
        self.node = node
        remedy =
            "Is its daemon running? Start one with `daemon start` or `client cluster up HOST`, "
            + "or select another node with --node ssh://HOST, HOST:PORT or unix:PATH"
        // If the host has several addresses, report the first one's error.
        let error = (error as? NIOConnectionError)?.connectionErrors.first?.error ?? error
        if node.hasPrefix(SSHHost.scheme) {
            let isLate = [.deadlineExceeded, .readTimeout].contains(error as? HTTPClientError)
            cause = isLate ? Unreachable.words(for: .readTimeout) : "the connection broke"
            remedy = "Check that the host is up, and that its daemon is running"
        } else if let error = error as? IOError {
            cause = errorText(error.errnoCode)
            isRefused = [ECONNREFUSED, ENOENT, EACCES, EPERM, ENOTSOCK].contains(error.errnoCode)
            if [EACCES, EPERM].contains(error.errnoCode) {
                (isDenied, remedy) = (true, LocalSocket.remedy(forDenied: node))
            }
        } else if let error = error as? HTTPClientError {
            cause = Unreachable.words(for: error)
            isRefused = error == .connectTimeout
        } else if "\(error)".contains("CERTIFICATE_VERIFY_FAILED") {
            cause = "its certificate is not trusted by the saved login"
            remedy =
                "The connection may be intercepted. If the certificate was replaced on "
                + "purpose, check its fingerprint and log in again: client login \(node)"
            (isRefused, isDistrusted) = (true, true)
        } else if "\(error)".contains("WRONG_VERSION_NUMBER") || error is NIOSSLError {
            cause = "TLS handshake failed"
            remedy =
                "Check that this is the node's --api port, and that the node does not use "
                + "--api-insecure-loopback"
            isRefused = true
        } else if "\(error)".contains("UnknownHost") {
            cause = "cannot resolve the host name"
            isRefused = true
        } else {
            cause = "\(error)"
        }
    }

    private static func words(for error: HTTPClientError) -> String {
        switch error {
        case .connectTimeout: "connection timed out"
        case .deadlineExceeded, .readTimeout: "the request was sent, but the response timed out"
        case .remoteConnectionClosed:
            "it closed the connection; it may be shutting down, this may not be its "
                + "--api port, it may require 'client login', or you may have too many "
                + "connections to it"
        default: "\(error)"
        }
    }

    /// Node, cause and remedy in one line.
    package var message: String { "can't reach the node at \(node) (\(cause)). \(remedy)" }
}

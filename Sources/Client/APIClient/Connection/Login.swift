import Console
import ControlAPI
package import Foundation
import Glibc
import OperatingSystem

/// The saved token and TLS trust for a node that the client has logged in to.
package struct Login: Codable, Sendable {
    /// The API token that the node issued.
    var token: String
    /// The node's certificate as pinned at login, in DER; `nil` when CAs are trusted.
    var certificate: Data?
    /// The path of a PEM file with the CAs to trust instead of a pinned certificate; an empty path
    /// selects the system's CAs.
    var authorities: String?

    /// Makes a login that trusts either a pinned certificate or certificate authorities.
    package init(token: String, certificate: Data? = nil, authorities: String? = nil) {
        (self.token, self.certificate, self.authorities) = (token, certificate, authorities)
    }

    /// How the node's certificate is verified.
    var trust: Trust {
        if let certificate { return .certificate(Array(certificate)) }
        return .authorities(authorities?.nonEmpty)
    }

    /// A way to verify a node's certificate.
    enum Trust: Sendable {
        /// The node must present exactly this certificate.
        case certificate([UInt8])
        /// A CA in this file, or a system CA if `nil`, must have signed the host's certificate.
        case authorities(String?)
    }
}

/// The saved logins, in a file that only the user can read.
package struct LoginStore: Sendable {
    let file: String

    /// The most nodes that the advice on saved logins lists.
    private static let nodesShownMax = 8

    /// Locates the store from the environment's config directory.
    package init(_ environment: [String: String] = ProcessInfo.processInfo.environment) {
        let home = environment["HOME"]?.nonEmpty ?? "/"
        let base = environment["XDG_CONFIG_HOME"]?.nonEmpty
        file = "\(base ?? "\(home)/.config")/magpie/logins.json"
    }

    /// The saved login for a node, if any.
    package subscript(node: String) -> Login? {
        get throws { try read()[node] }
    }

    /// A sentence that tells the user how to use the saved logins; `nil` if there are none.
    var advice: String? {
        let nodes = ((try? read()) ?? [:]).keys.sorted().prefix(LoginStore.nodesShownMax)
        return nodes.first.map {
            "You are logged in to \(nodes.joined(separator: ", ")); \(LoginStore.selecting($0))"
        }
    }

    /// Advice on how to make commands use a node.
    package static func selecting(_ node: String) -> String {
        let word = Shell.quoted(node)
        return "add --node \(word) to each command, or run: export MAGPIE_NODE=\(word)"
    }

    /// Saves a login, or with `nil` deletes it.
    package func set(_ login: Login?, for node: String) throws {
        var logins = try read()
        logins[node] = login
        try write(logins)
    }

    private func read() throws -> [String: Login] {
        guard let mode = Files.permissions(file) else { return [:] }
        guard mode & 0o077 == 0 else {
            throw InvalidInput(
                "\(file): contains tokens but is accessible to other users; run: chmod 600 "
                    + "\(file)")
        }
        guard let data = FileManager.default.contents(atPath: file),
            let logins = try? JSONDecoder().decode([String: Login].self, from: data)
        else {
            throw InvalidInput("\(file): damaged or unreadable; move it away and log in again")
        }
        return logins
    }

    private func write(_ logins: [String: Login]) throws {
        let folder = (file as NSString).deletingLastPathComponent
        try? FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700])
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
        let bytes = Array(try encoder.encode(logins))
        let temporary = "\(file).\(getpid())"
        // Remove any temporary file left by a killed process that had the same PID.
        unlink(temporary)
        defer { unlink(temporary) }
        guard let draft = Descriptor(path: temporary, O_WRONLY | O_CREAT | O_EXCL),
            draft.write(bytes), fsync(draft.number) == 0, draft.close(),
            rename(temporary, file) == 0
        else { throw InvalidInput("cannot write \(file): \(errorText())") }
    }
}

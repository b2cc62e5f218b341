import Console
import ControlAPI
package import Foundation
import Glibc
import OperatingSystem

/// What the client knows of a node that it has logged in to.
package struct Login: Codable, Sendable {
    /// The token, as the node gave it.
    var token: String
    /// The certificate that the node showed then, in DER; `nil` when authorities are trusted.
    var certificate: Data?
    /// The authorities that are trusted instead: a file in PEM, or empty for the system's.
    var authorities: String?

    /// Trusts either the certificate or the authorities.
    package init(token: String, certificate: Data? = nil, authorities: String? = nil) {
        (self.token, self.certificate, self.authorities) = (token, certificate, authorities)
    }

    /// Whom the node's certificate is to be checked with.
    var trust: Trust {
        if let certificate { return .certificate(Array(certificate)) }
        return .authorities(authorities?.nonEmpty)
    }

    /// Whom a certificate is checked with.
    enum Trust: Sendable {
        /// It must be this one.
        case certificate([UInt8])
        /// One of these must have signed it, for the host that is called; `nil`: the system's.
        case authorities(String?)
    }
}

/// The saved logins, in a file that only the user can read.
package struct LoginStore: Sendable {
    let file: String

    /// How many nodes `advice` names.
    private static let nodesShownMax = 8

    /// The store of the user whose environment this is.
    package init(_ environment: [String: String] = ProcessInfo.processInfo.environment) {
        let home = environment["HOME"]?.nonEmpty ?? "/"
        let base = environment["XDG_CONFIG_HOME"]?.nonEmpty
        file = "\(base ?? "\(home)/.config")/magpie/logins.json"
    }

    /// The login at a node, if there is one.
    package subscript(node: String) -> Login? {
        get throws { try read()[node] }
    }

    /// How to use the saved logins, as a sentence; `nil` if there are none.
    var advice: String? {
        let nodes = ((try? read()) ?? [:]).keys.sorted().prefix(LoginStore.nodesShownMax)
        return nodes.first.map {
            "You are logged in to \(nodes.joined(separator: ", ")); \(LoginStore.selecting($0))"
        }
    }

    /// How to make commands use a node.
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
        // Of a former process that was killed here.
        unlink(temporary)
        defer { unlink(temporary) }
        guard let draft = Descriptor(path: temporary, O_WRONLY | O_CREAT | O_EXCL),
            draft.write(bytes), fsync(draft.number) == 0, draft.close(),
            rename(temporary, file) == 0
        else { throw InvalidInput("cannot write \(file): \(errorText())") }
    }
}

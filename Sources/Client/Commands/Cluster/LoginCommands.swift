import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation
import Secrets

/// `client login`: saves a node's token and certificate for later commands.
struct LoginCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "login", abstract: "Log in to a node's TCP API with a token.",
        discussion: """
            Create a token with 'daemon api-token' on the node. The client prompts for it, or \
            reads it from standard input or --token-file. It is never passed on the command line.

            The client shows the fingerprint of the node's certificate. Check that it matches the \
            one that the daemon printed at startup. Later commands accept only this certificate.

            The token and certificate are saved in ~/.config/magpie/logins.json, readable only by \
            you, until you run 'client logout'.
            """)

    @Argument(help: ArgumentHelp("Address of the node's --api listener.", valueName: "host:port"))
    var node: String
    @Option(
        help: ArgumentHelp(
            "Expected certificate fingerprint. Skips the confirmation prompt.",
            valueName: "sha256:hex")) var fingerprint: String?
    @Option(
        help: ArgumentHelp(
            "Read the token from this file. Other users must not be able to read it.",
            valueName: "file"))
    var tokenFile: String?
    @Option(
        help: ArgumentHelp(
            "Verify the certificate against these CAs instead of pinning it: a PEM "
                + "file, or 'system'.", valueName: "file"))
    var ca: String?

    func validate() throws {
        guard fingerprint == nil || ca == nil else {
            throw ValidationError("use either --fingerprint or --ca, not both")
        }
        if let fingerprint, CertificateFingerprint(fingerprint) == nil {
            throw ValidationError(
                "--fingerprint \(fingerprint): expected sha256: and 64 hexadecimal digits, "
                    + "as printed by the daemon")
        }
    }

    func run() async throws {
        guard !node.hasPrefix(SSHHost.scheme) else {
            throw ClientFailure("login: ssh needs no login; \(LoginStore.selecting(node))")
        }
        guard let place = try? Endpoint.hostAndPort(of: node) else {
            throw ClientFailure(
                "login \(Shell.quoted(node)): expected HOST:PORT of a node's --api listener; "
                    + "for an image registry, use docker login or podman login")
        }
        let certificate = ca == nil ? try await certificate(of: place) : nil
        let token = try token()
        let login = Login(
            token: token, certificate: certificate.map { Data($0) },
            authorities: ca.map { $0 == "system" ? "" : LoginCommand.absolute($0) })
        let connection = try Connection(node, login: login)
        let access = try await LoginCommand.access(connection, isPinned: ca == nil)
        try LoginStore().set(login, for: node)
        let expiry = access.expires.map { ", until \(ClockZone.local.text($0))" } ?? ""
        Output.error("logged in to \(node) with the role \(access.role.rawValue)\(expiry)")
        if ProcessInfo.processInfo.environment["MAGPIE_NODE"] != node {
            Output.error("to use this node, \(LoginStore.selecting(node))")
        }
    }

    private static func access(
        _ connection: Connection, isPinned: Bool
    ) async throws -> AccessView {
        do {
            return try await connection.access()
        } catch let error as Unreachable where error.isDistrusted && isPinned {
            // TLS rejected a certificate that matches the pin, so it is CA-signed or invalid.
            throw ClientFailure(
                "login \(connection.name): the node's certificate is signed by a CA, or is "
                    + "no longer valid; to trust the CA, use --ca FILE or --ca system")
        }
    }

    private func certificate(of place: (host: String, port: Int)) async throws -> [UInt8] {
        let (der, found) = try await CertificateProbe.look(
            at: place.host, port: place.port, name: node)
        if let fingerprint {
            guard CertificateFingerprint(fingerprint) == found else {
                throw ClientFailure(
                    "login \(node): the node's certificate is \(found), which does not match "
                        + "--fingerprint; the connection may be intercepted; check the fingerprint "
                        + "that the daemon prints at startup")
            }
            return der
        }
        guard
            LoginCommand.confirm(
                "The node at \(node) has the certificate fingerprint\n    \(found)\nDoes "
                    + "it match the one that the daemon printed at startup?")
        else {
            throw ClientFailure(
                "login \(node): the certificate was not confirmed; confirm it at a "
                    + "terminal, or check it and pass --fingerprint \(found)")
        }
        return der
    }

    private static func absolute(_ path: String) -> String {
        path.hasPrefix("/") ? path : "\(FileManager.default.currentDirectoryPath)/\(path)"
    }

    private func token() throws -> String {
        do {
            if let tokenFile { return try SecretInput.file(tokenFile) }
            return try SecretInput.input(prompt: "token for \(node): ")
        } catch {
            throw ClientFailure("login: \(error.message)")
        }
    }

    private static func confirm(_ question: String) -> Bool {
        guard let terminal = fopen("/dev/tty", "r+") else { return false }
        defer { fclose(terminal) }
        fputs("\(question) [yes/no] ", terminal)
        var answer = [CChar](repeating: 0, count: 64)
        guard fgets(&answer, Int32(answer.count), terminal) != nil else { return false }
        let text = String(decoding: answer.prefix { $0 != 0 }.map(UInt8.init), as: UTF8.self)
        return text.trimmingCharacters(in: .whitespacesAndNewlines).lowercased() == "yes"
    }
}

/// `client logout`: forgets a node's token and certificate.
struct LogoutCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "logout", abstract: "Delete the saved token and certificate of a node.",
        discussion: """
            The token stays valid until it expires. To revoke it, run 'daemon api-token revoke' \
            on the node.
            """)

    @Argument(
        help: ArgumentHelp("Address that was given to 'client login'.", valueName: "host:port"))
    var node: String

    func run() async throws {
        let store = LoginStore()
        guard try store[node] != nil else {
            throw ClientFailure("logout: not logged in to \(node)")
        }
        try store.set(nil, for: node)
    }
}

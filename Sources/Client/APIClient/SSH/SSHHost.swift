package import ControlAPI

/// A machine to log in to with the user's `ssh`, written `[ssh://][USER@]HOST[:PORT]`.
///
/// User and host names never contain characters that are special to a shell or `ssh`, because
/// `ProxyCommand` and `Match exec` insert them into shell commands.
package struct SSHHost: Hashable, Sendable, CustomStringConvertible {
    /// The prefix of nodes that are reached through ssh.
    package static let scheme = "ssh://"

    /// The login name; `nil` leaves it to ssh's configuration.
    let user: String?
    /// A host name, a `Host` alias from ssh's configuration, or an IP address without brackets.
    package let host: String
    /// The ssh port; `nil` leaves it to ssh's configuration.
    package let port: UInt16?

    /// Parses `[ssh://][USER@]HOST[:PORT]`.
    ///
    /// - Throws: `InvalidInput`, which says what is wrong but does not repeat `text`.
    package init(_ text: String) throws(InvalidInput) {
        var rest = text.dropFirst(text.hasPrefix(Self.scheme) ? Self.scheme.count : 0)
        if text.hasPrefix(Self.scheme), rest.hasSuffix("/") { rest.removeLast() }
        let at = rest.lastIndex(of: "@")
        user = at.map { String(rest[..<$0]) }
        if let at { rest = rest[at...].dropFirst() }
        let colon = rest.hasSuffix("]") ? nil : rest.lastIndex(of: ":")
        port = colon.flatMap { UInt16(rest[$0...].dropFirst()) }
        if let colon { rest = rest[..<colon] }
        let isBracketed = rest.hasPrefix("[") && rest.hasSuffix("]")
        host = String(isBracketed ? rest.dropFirst().dropLast() : rest)
        guard Self.isName(host, or: isBracketed ? ":" : ""), Self.isName(user ?? "_", or: "@")
        else {
            throw InvalidInput(
                "expected [USER@]HOST[:PORT], with names of letters, digits, '.', '_' and '-', or "
                    + "an IPv6 address in brackets")
        }
        guard colon == nil || port ?? 0 > 0 else {
            throw InvalidInput("the port must be a number from 1 to 65535")
        }
    }

    /// The host's address, without `ssh://`.
    package var description: String {
        (user.map { "\($0)@" } ?? "") + (host.contains(":") ? "[\(host)]" : host)
            + (port.map { ":\($0)" } ?? "")
    }

    /// The `--node` value that selects this host's node.
    package var node: String { Self.scheme + description }

    /// The `ssh` command line that runs `command` in the host's login shell.
    ///
    /// It disables settings meant for interactive logins, but not host key checks. `options` are
    /// extra `ssh` arguments.
    package func arguments(running command: String, options: [String] = []) -> [String] {
        var words = ["ssh", "-T", "-x", "-a"] + options
        // With `ControlPersist`, ssh would discard a jump host's errors.
        let settings = [
            "ClearAllForwardings=yes", "RemoteCommand=none", "PermitLocalCommand=no",
            "ControlPersist=no",
        ]
        words += settings.flatMap { ["-o", $0] }
        if let user { words += ["-l", user] }
        if let port { words += ["-p", String(port)] }
        return words + ["--", host, command]
    }

    /// The host and its port.
    package var withoutUser: String {
        String(description.dropFirst(user.map { $0.count + 1 } ?? 0))
    }

    /// Another host, with the same user and port; `nil` if `name` is no host name or address.
    package func sibling(_ name: String) -> SSHHost? {
        let host = name.contains(":") ? "[\(name)]" : name
        return try? SSHHost((user.map { "\($0)@" } ?? "") + host + (port.map { ":\($0)" } ?? ""))
    }

    private static func isName(_ name: String, or others: String) -> Bool {
        !name.isEmpty && !name.hasPrefix("-")
            && name.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "._-\(others)".contains($0))
            }
    }
}

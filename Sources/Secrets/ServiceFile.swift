import Glibc

/// The systemd unit's environment file, from which commands learn the service's paths.
package struct ServiceFile: Sendable {
    /// The path from which the systemd unit reads the file.
    package static let path = "/etc/default/magpie"
    /// The service's default data directory; releases before 0.3.0 used no other.
    package static let usualDirectory = "/var/lib/magpie"

    /// The file's variables; empty if it is missing or unreadable.
    package private(set) var variables: [String: String] = [:]

    /// Reads `NAME=VALUE` lines as systemd does, but also accepts a leading `export`.
    package init(path: String = ServiceFile.path) {
        var line = ""
        for part in Self.lines(of: path) {
            if line.isEmpty, ["#", ";"].contains(where: TextFile.trimmed(part).hasPrefix) {
                continue
            }
            line += part
            if line.unicodeScalars.last == "\\" {
                line.unicodeScalars.removeLast()
                continue
            }
            if let (name, value) = Self.assignment(line) {
                let isExported = name.hasPrefix("export ")
                let bare = isExported ? TextFile.trimmed(String(name.dropFirst(7))) : name
                variables[bare] = Self.unquoted(value)
            }
            line = ""
        }
    }

    /// The value of a path option, from its variable or else from the configuration file.
    package func path(for option: String) -> String? {
        let name = "MAGPIE_" + String(option.uppercased().map { $0 == "-" ? "_" : $0 })
        if let value = variables[name], !value.isEmpty { return Self.absolute(value) }
        guard let file = variables["MAGPIE_CONFIG"], !file.isEmpty else { return nil }
        let setting = Self.lines(of: Self.absolute(file)).compactMap(Self.assignment)
            .last { $0.name == option }
        guard let written = setting?.value else { return nil }
        let value = access(written, F_OK) == 0 ? written : WrittenValue.bare(written) ?? ""
        return value.isEmpty ? nil : Self.absolute(value)
    }

    /// The service's data directory.
    package var dataDirectory: String { path(for: "data-dir") ?? Self.usualDirectory }

    /// The data directory that the running service uses, even if the file has changed since.
    package func runningDirectory(usual: String = ServiceFile.usualDirectory) -> String {
        let chosen = path(for: "data-dir") ?? usual
        return [chosen, usual].first { access("\($0)/api.sock", F_OK) == 0 } ?? chosen
    }

    /// The lines of a regular file; none for a pipe, which can be read only once.
    private static func lines(of path: String) -> [String] {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return [] }
        return (try? TextFile(path: path))?.lines.map(\.text) ?? []
    }

    private static func assignment(_ line: String) -> (name: String, value: String)? {
        let parts = line.unicodeScalars
            .split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            .map { TextFile.trimmed(String(String.UnicodeScalarView($0))) }
        return parts.count == 2 ? (parts[0], parts[1]) : nil
    }

    /// A value without its quotes and escapes; as in systemd.exec(5), a `#` in it starts no comment.
    private static func unquoted(_ value: String) -> String {
        var rest = value.unicodeScalars[...]
        let quote = rest.first == "\"" || rest.first == "'" ? rest.popFirst() : nil
        var result = String.UnicodeScalarView()
        while let next = rest.popFirst() {
            if next == quote { break }
            let escapes =
                quote == nil
                || quote == "\"" && rest.first.map("\"\\`$".unicodeScalars.contains) == true
            result.append(next == "\\" && escapes ? rest.popFirst() ?? next : next)
        }
        return String(result) + TextFile.trimmed(String(String.UnicodeScalarView(rest)))
    }

    /// Resolves a relative path against `/`, the service's working directory.
    private static func absolute(_ path: String) -> String {
        path.utf8.first == UInt8(ascii: "/") ? path : "/" + path
    }
}

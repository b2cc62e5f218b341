import Foundation
import NodeIO
import Runner
import Secrets

/// The options of a host's node, stored in the environment file that the package's systemd unit
/// also reads.
struct StoredOptions {
    let path: String

    /// The path of the options file's backup, kept during a change until the node is healthy.
    private var former: String { "\(path).former" }

    private static let otherVariables = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "TZDIR"]

    static func variable(for option: String) -> String {
        "MAGPIE_" + option.uppercased().replacing("-", with: "_")
    }

    /// Removes all options from this process's environment, and returns their variables' names.
    static func clearEnvironment() -> [String] {
        DaemonOptionTable.flags.map { variable(for: $0.name) }
            .filter { getenv($0) != nil && unsetenv($0) == 0 }
    }

    /// Merges files, variables and flags as a daemon in `folder` would, without the join token.
    static func effective(
        _ variables: [String: String], given: OptionTexts = [:], in folder: String = ""
    ) throws -> OptionTexts {
        func absolute(_ path: String) -> String { path.hasPrefix("/") ? path : "\(folder)/\(path)" }
        let files = given["config"] ?? [variables["MAGPIE_CONFIG"] ?? ""].filter { !$0.isEmpty }
        var values = try DaemonSettings.files(files.map(absolute))
            .merging(DaemonSettings.environment(variables)) { $1 }.merging(given) { $1 }
        for name in OptionCheck.reserved { values[name] = nil }
        for name in ["data-dir", "api-cert", "api-key"] {
            values[name] = values[name]?.map(absolute)
        }
        for flag in DaemonOptionTable.flags where flag.form != .repeatable {
            values[flag.name] = values[flag.name]?.suffix(1)
        }
        return values
    }

    /// The options that differ from `old`; removed ones are empty.
    static func changes(from old: OptionTexts, to new: OptionTexts) -> OptionTexts {
        old.mapValues { _ in [] }.merging(new) { $1 }.filter { old[$0.key] ?? [] != $0.value }
    }

    func read() throws -> OptionTexts { try Self.effective(ServiceFile(path: path).variables) }

    /// Rewrites the lines of those options that differ; comments and other variables stay.
    func write(_ options: OptionTexts) throws {
        let changes = Self.changes(from: try read(), to: options)
        guard !changes.isEmpty else { return }
        let names = Set(changes.keys.map(Self.variable))
        var (isContinued, isDropped) = (false, false)
        var lines = try lines().filter { line in
            let words = line.prefix { $0 != "=" }.split(whereSeparator: \.isWhitespace)
            let name = words.first { $0 != "export" } ?? ""
            if !isContinued { isDropped = names.contains(String(name)) }
            isContinued = line.hasSuffix("\\") && !name.hasPrefix("#")
            return !isDropped
        }
        for (name, values) in changes.sorted(by: { $0.key < $1.key }) where !values.isEmpty {
            lines.append(Self.line(Self.variable(for: name), values.joined(separator: ",")))
        }
        try save(lines, to: Files.realPath(path))
        guard let stuck = Self.changes(from: try read(), to: options).keys.min() else { return }
        throw StartFailure(
            "\(path) cannot hold this value of \(stuck); change it in the file that MAGPIE_CONFIG "
                + "names there")
    }

    /// Saves proxy and time zone variables; skips and reports any that may hold a password.
    func keep(_ variables: [String: String]) throws -> [String] {
        let known = ServiceFile(path: path).variables
        let new = variables.filter {
            Self.otherVariables.contains($0.key.uppercased()) && known[$0.key] == nil
        }.sorted { $0.key < $1.key }
        let added = new.filter { !$0.value.contains("@") }.map(Self.line)
        if !added.isEmpty { try save(lines() + added, to: Files.realPath(path)) }
        return new.filter { $0.value.contains("@") }.map {
            "the node loses \($0.key), which may hold a password; set it in \(path) yourself"
        }
    }

    func beginChange() throws { try save(lines(), to: former) }

    func commitChange() { unlink(former) }

    /// Restores the options file from its backup; returns whether there was a backup.
    @discardableResult
    func rollBack() -> Bool { rename(former, Files.realPath(path)) == 0 }

    private static func line(_ name: String, _ value: String) -> String {
        let escaped = value.replacing(/["\\`$]/) { "\\\($0.output)" }
        return "\(name)=\"\(escaped)\""
    }

    private func lines() throws -> [String] {
        Files.exists(path) ? try TextFile(path: path).lines.map(\.text) : []
    }

    /// Writes the options file and keeps its mode; the default is 0644, since clients read the file
    /// to find the socket.
    private func save(_ lines: [String], to target: String) throws {
        let mode = Files.permissions(path) ?? 0o644
        try HostLayout.write(lines.map { "\($0)\n" }.joined(), to: target, mode: mode)
    }
}

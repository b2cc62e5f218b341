import Foundation
import NodeIO
import Secrets

/// Reads options from the environment and from the configuration file.
extension DaemonSettings {
    /// The options that variables `MAGPIE_…` hold; an empty one counts as absent.
    static func environment(_ variables: [String: String]) -> [String: [String]] {
        var values: [String: [String]] = [:]
        for (key, value) in variables where key.hasPrefix("MAGPIE_") && !value.isEmpty {
            let option = key.dropFirst(7).lowercased().replacing("_", with: "-")
            guard known.contains(option) else { continue }
            values[option] =
                repeatable.contains(option)
                ? value.split(separator: ",").map(String.init) : [value]
        }
        return values
    }

    static func file(_ path: String?) throws -> [String: [String]] {
        guard let path = path ?? ProcessInfo.processInfo.environment["MAGPIE_CONFIG"] else {
            return [:]
        }
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
            throw StartFailure("--config \(path): there is no such file, or it can't be read")
        }
        let values = try parse(text, path: path)
        guard values["token"] == nil || SecretInput.isPrivate(path) else {
            throw StartFailure(
                "--config \(path): holds a token, and others can read it; take the token out (a "
                    + "member needs none), or run: chmod 600 \(path)")
        }
        return values
    }

    static func parse(_ text: String, path: String) throws -> [String: [String]] {
        var values: [String: [String]] = [:]
        for (number, line) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated()
        {
            let content = line.trimmingCharacters(in: .whitespaces)
            if content.isEmpty || content.hasPrefix("#") { continue }
            guard let equals = content.firstIndex(of: "=") else {
                throw StartFailure("\(path), line \(number + 1): write 'option = value'")
            }
            let option = content[..<equals].trimmingCharacters(in: .whitespaces)
            let value = content[content.index(after: equals)...].trimmingCharacters(
                in: .whitespaces)
            guard known.contains(option) else {
                throw StartFailure("\(path), line \(number + 1): there is no option '\(option)'")
            }
            values[option, default: []].append(value)
        }
        return values
    }

    /// The port of nodes that name none.
    static let portUsual: UInt16 = 7946
}

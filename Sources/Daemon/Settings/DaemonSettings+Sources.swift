import ControlAPI
import Foundation
import NodeIO
import Secrets

/// Reads options from the environment and from the configuration file.
extension DaemonSettings {
    /// Looks up an option that a variable or file may set: any but `config`.
    private static func flag(named name: String) -> DaemonFlag? {
        DaemonOptionTable.flags.first { $0.name == name && name != "config" }
    }

    /// The options set by `MAGPIE_…` variables; an empty one counts as absent.
    static func environment(_ variables: [String: String]) -> OptionTexts {
        var values: OptionTexts = [:]
        for (key, value) in variables where key.hasPrefix("MAGPIE_") && !value.isEmpty {
            let option = key.dropFirst(7).lowercased().replacing("_", with: "-")
            guard let flag = flag(named: option) else { continue }
            values[option] =
                flag.form == .repeatable
                ? value.fields(separatedBy: ",").map(TextFile.trimmed).filter { !$0.isEmpty }
                : [value]
        }
        return values
    }

    /// The options in several configuration files, read in order as if they were one.
    static func files(_ paths: [String]) throws -> OptionTexts {
        guard !paths.isEmpty else { return try file(nil) }
        return try paths.reduce(into: [:]) { $0.merge(try file($1), uniquingKeysWith: +) }
    }

    /// The options in a configuration file, by default in the one that `MAGPIE_CONFIG` names.
    static func file(_ path: String?) throws -> OptionTexts {
        let named = ProcessInfo.processInfo.environment["MAGPIE_CONFIG"]
        guard let path = path ?? (named == "" ? nil : named) else { return [:] }
        let file: TextFile
        do {
            file = try TextFile(path: path)
        } catch {
            throw StartFailure("--config \(path): the file \(error)")
        }
        let values = try parse(file, path: path)
        guard values["token"] == nil || SecretInput.isPrivate(path) else {
            throw StartFailure(
                "--config \(path): the file contains a token and other users can access it; "
                    + "remove the token (a member needs none), or run: chmod 600 \(path)")
        }
        return values
    }

    static func parse(_ file: TextFile, path: String) throws -> OptionTexts {
        var values: OptionTexts = [:]
        for line in file.lines where !line.isBlankOrComment {
            let (option, value) = try setting(in: line, at: "\(path), line \(line.number)")
            values[option, default: []].append(value)
        }
        return values
    }

    /// The options on a file's valid lines; none for a pipe, which can be read only once.
    static func validSettings(inFile path: String) -> OptionTexts {
        let target = URL(filePath: path).resolvingSymlinksInPath()
        guard (try? target.resourceValues(forKeys: [.isRegularFileKey]))?.isRegularFile == true,
            let file = try? TextFile(path: path)
        else { return [:] }
        let settings = file.lines.compactMap { try? setting(in: $0, at: path) }
        return Dictionary(settings.map { ($0.option, [$0.value]) }, uniquingKeysWith: +)
    }

    private static func setting(
        in line: TextFile.Line, at place: String
    ) throws -> (option: String, value: String) {
        guard let (key, rest) = line.text.keyAndValue else {
            throw StartFailure("\(place): expected 'option = value'")
        }
        let (option, written) = (TextFile.trimmed(key), TextFile.trimmed(rest))
        guard flag(named: option) != nil else {
            throw StartFailure("\(place): unknown option '\(option)'")
        }
        let bare = WrittenValue.bare(written)
        // `#` starts no comment if the whole value is an existing path, like "/srv/disk #2".
        if bare != written, FileManager.default.fileExists(atPath: written) {
            return (option, written)
        }
        guard let bare else {
            throw StartFailure("\(place): the quotes must enclose the whole value of '\(option)'")
        }
        guard line.isUTF8 || !bare.unicodeScalars.contains("\u{FFFD}") else {
            throw StartFailure("\(place): the value is not UTF-8; save the file as UTF-8")
        }
        return (option, bare)
    }

    /// The default port of a node.
    static let portUsual: UInt16 = 7946
}

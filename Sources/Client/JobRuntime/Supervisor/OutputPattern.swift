import Console
import Foundation
import Glibc
package import OperatingSystem

/// The value of `--output`, `--error` or `--input`, such as `slurm-%j.out`.
package struct OutputPattern: Equatable, Sendable {
    let text: String

    /// Creates a pattern; `nil` for an empty text.
    package init?(_ text: String?) {
        guard let text, !text.isEmpty else { return nil }
        self.text = text == "none" ? "/dev/null" : text
    }

    /// Whether the pattern names a separate file for each task or node.
    var isPerTask: Bool { uses(anyOf: "tnN") }

    /// Whether the pattern has one of these placeholders.
    package func uses(anyOf letters: String) -> Bool {
        expanded { letters.contains($0) ? "" : nil } != expanded { _ in nil }
    }

    /// Expands the pattern into a path, using the variables of a batch script or task.
    func path(for variables: Variables) -> String {
        let (job, step) = (variables["SLURM_JOB_ID"] ?? "", variables[.step])
        return expanded { letter in
            switch letter {
            case "A": variables["SLURM_ARRAY_JOB_ID"] ?? job
            case "a": variables["SLURM_ARRAY_TASK_ID"] ?? "4294967294"
            case "j": job
            case "J": job + (step.map { ".\($0)" } ?? "")
            case "N": variables["SLURMD_NODENAME"]
            case "n": variables["SLURM_NODEID"]
            case "s": step ?? "batch"
            case "t": variables["SLURM_PROCID"]
            case "u": variables["SLURM_JOB_USER"]
            case "x": variables["SLURM_JOB_NAME"]
            default: nil
            }
        }
    }

    /// Expands the pattern into the path that a batch script with these variables writes to.
    package func path(forScriptWith settings: [String: String?]) -> String {
        var variables = Variables(block: [])
        for (name, value) in settings { variables[name] = value }
        return path(for: variables)
    }

    /// The existing paths that this pattern may have given an earlier job in `folder`.
    ///
    /// Only the text before a name's first unknown placeholder is compared.
    package func earlierPaths(in folder: String, name: String, user: String?) -> [String] {
        let pattern = expanded { $0 == "x" ? name : $0 == "u" ? user ?? "\0" : "\0" }
        let start = pattern.hasPrefix("/") ? "" : folder
        return LocalPath(pattern).names.reduce([start]) { folders, name in
            guard let mark = name.firstIndex(of: "\0") else {
                return folders.map { "\($0)/\(name)" }
            }
            return folders.flatMap { folder in
                Files.names(in: "\(folder)/").filter { $0.hasPrefix(name[..<mark]) }
                    .map { "\(folder)/\($0)" }
            }
        }
    }

    /// Creates the file and its folder, and opens it in append mode.
    func create(for variables: Variables) throws -> Descriptor {
        try Self.create(path(for: variables), appends: variables["SLURM_OPEN_MODE"] == "a")
    }

    /// The same for an expanded path; without `appends`, an existing file is emptied.
    package static func create(_ path: String, appends: Bool) throws -> Descriptor {
        if let slash = path.lastIndex(of: "/") {
            try? FileManager.default.createDirectory(
                atPath: String(path[...slash]), withIntermediateDirectories: true)
        }
        let flags = O_WRONLY | O_CREAT | O_APPEND | (appends ? 0 : O_TRUNC)
        return try Descriptor(open(path, flags, 0o666), to: "write the output file \(path)")
    }

    private func expanded(_ value: (Character) -> String?) -> String {
        guard !text.contains("\\") else { return text.filter { $0 != "\\" } }
        var (path, rest) = ("", text[...])
        while let character = rest.popFirst() {
            let digits = rest.prefix(while: \.isNumber)
            guard character == "%", let letter = rest.dropFirst(digits.count).first,
                let found = letter == "%" ? "%" : value(letter)
            else {
                path.append(character)
                continue
            }
            let isPadded = "AajJnst".contains(letter) && UInt(found) != nil
            path += SlurmText.padded(found, isPadded ? Int(UInt8(digits) ?? 0) : 0, "0")
            rest = rest.dropFirst(digits.count + 1)
        }
        return path
    }
}

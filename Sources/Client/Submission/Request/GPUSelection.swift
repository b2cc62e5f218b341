import Console
import ControlAPI
import Glibc
import Model

/// Finds a `CUDA_VISIBLE_DEVICES` that hides a task's GPUs, which are numbered from 0 on any node.
///
/// It detects only literal values: in `--env`, in the command, and in scripts that these refer to.
struct GPUSelection {
    /// How many GPUs the task has on each node.
    let count: Int
    /// Whether `CUDA_VISIBLE_DEVICES` is preset, as in Slurm jobs, overriding scripts' defaults.
    var isSet = false
    /// The base folder for relative script paths.
    var folder = "."

    private static let name = "CUDA_VISIBLE_DEVICES"
    private static let endings = [".py", ".sh", ".bash", ".R", ".jl", ".env"]
    /// Limits on the search: the words tried as paths, the scripts read, and the bytes of each.
    private static let wordCountMax = 2_000
    private static let scriptCountMax = 16
    private static let scriptSizeBytesMax = 256 << 10
    /// The maximum number of `--grid` combinations that are checked.
    private static let memberCountMax = 1_000

    /// A warning about the first `CUDA_VISIBLE_DEVICES` setting that hides GPUs from the task;
    /// `script` is a batch script's text.
    func notice(for spec: SpecView, script: String? = nil) -> String? {
        guard count > 0 else { return nil }
        let setting = spec.environment?.last { $0.hasPrefix("\(Self.name)=") }
        var search = self
        search.isSet = isSet || setting != nil
        let given: [(String, String?)] = [
            ("--env", setting), ("the command", spec.command.joined(separator: "\n")),
        ]
        for case (let source, let text?) in given {
            for text in Self.variants(of: text, grid: spec.grid ?? []) {
                if let line = search.notice(in: text, { _ in source }) { return line }
            }
        }
        if let script, let line = search.notice(in: script, { "line \($0) of the script" }) {
            return line
        }
        return search.notice(inScriptsOf: spec.command + [script ?? ""])
    }

    /// One copy of `text` for each `--grid` combination, with its values substituted.
    private static func variants(of text: String, grid settings: [String]) -> [String] {
        guard strstr(text, name) != nil, let grid = try? Grid(settings) else { return [text] }
        return (1...min(grid.count, memberCountMax)).map { index in
            zip(grid.names, grid.values(of: UInt32(index))).reduce(text) {
                $0.replacing("{\($1.0)}", with: $1.1)
            }
        }
    }

    /// Searches the scripts mentioned in `texts` for a setting that hides GPUs, and returns a
    /// warning.
    ///
    /// Scripts that a shell script mentions are searched too, recursively.
    private func notice(inScriptsOf texts: [String]) -> String? {
        var (words, tried, readCount) = (texts.flatMap(Self.words)[...], Set<String>(), 0)
        while let word = words.popFirst(), tried.count < Self.wordCountMax,
            readCount < Self.scriptCountMax
        {
            guard tried.insert(word).inserted, let (path, text) = script(named: word) else {
                continue
            }
            readCount += 1
            let interpreter = text.hasPrefix("#!") ? text.prefix { !$0.isNewline } : ""
            let isPython = path.hasSuffix(".py") || interpreter.contains("python")
            if let line = notice(in: text, isPython: isPython, { "\(path), line \($0)," }) {
                return line
            }
            if !isPython { words += Self.words(in: text) }
        }
        return nil
    }

    /// The local script that a word names, by its path or as a Python module.
    private func script(named word: String) -> (path: String, text: String)? {
        for path in [word, word.replacing(".", with: "/") + ".py"] {
            let file = LocalPath(path, in: folder)
            guard
                Self.endings.contains(where: path.hasSuffix)
                    || file.content(sizeBytesMax: 2) == Array("#!".utf8),
                let bytes = file.content(sizeBytesMax: Self.scriptSizeBytesMax)
            else { continue }
            return (path, String(decoding: bytes, as: UTF8.self))
        }
        return nil
    }

    private func notice(in text: String, isPython: Bool = false, _ source: (Int) -> String)
        -> String?
    {
        guard strstr(text, Self.name) != nil else { return nil }
        for (number, line) in Self.lines(of: text).enumerated() {
            guard let value = value(in: line, isPython: isPython) else { continue }
            // CUDA ignores the first nonexistent device in the list, and all devices after it.
            let devices = value.split { !$0.isNumber }
            let usable = devices.prefix { Int($0).map { $0 < count } == true }.count
            guard usable < min(devices.count, count) else { continue }
            let own = count == 1 ? "GPU is number 0" : "GPUs are numbers 0 to \(count - 1)"
            return "\(source(number + 1)) sets \(Self.name)=\(value), but the task's \(own) on any "
                + "node, so CUDA will find \(usable == 0 ? "none" : "only \(usable)"); remove that "
                + "setting"
        }
        return nil
    }

    /// The device numbers that a line assigns to `CUDA_VISIBLE_DEVICES`.
    private func value(in line: String, isPython: Bool) -> String? {
        guard let place = line.firstRange(of: Self.name) else { return nil }
        let (before, after) = (line[..<place.lowerBound], line[place.upperBound...])
        let call = before.dropLast()
        let isQuoted = after.first == "\"" || after.first == "'"
        let isSetter = call.hasSuffix("putenv(") || !isSet && call.hasSuffix("setdefault(")
        // Skip usage examples: printed text, and shell lines in Python docstrings.
        let statement = before.split(whereSeparator: ";&|".contains).last ?? ""
        let verb = statement.split { $0.isWhitespace || $0 == "(" }.first ?? ""
        guard !["echo", "printf", "print"].contains(verb),
            before.last.map({ $0.isLetter || $0.isNumber || "_$".contains($0) }) != true,
            isQuoted || !isPython || before.contains("(")
        else { return nil }
        var rest = after.drop(while: "\"'] ".contains)
        guard let sign = rest.popFirst(),
            sign == "=" || isQuoted && (sign == ":" || sign == "," && isSetter)
        else { return nil }
        rest = rest.drop { $0 == " " }.trimmingPrefix("str(")
        return numbers(atStartOf: rest)
    }

    /// The device list at the start of `text`; `nil` unless it is the entire assigned value.
    private func numbers(atStartOf text: Substring) -> String? {
        var rest = text
        var end = rest.first.flatMap { "\"'".contains($0) ? $0 : nil }
        if end != nil { rest.removeFirst() }
        let fallback = "${\(Self.name):-"
        if !isSet, rest.hasPrefix(fallback) { (rest, end) = (rest.dropFirst(fallback.count), "}") }
        let value = rest.prefix { "0123456789,".contains($0) || end != nil && $0 == " " }
        rest = rest.dropFirst(value.count)
        let isWhole =
            end == nil
            ? rest.first.map { " \t;&)\"'".contains($0) } != false && !rest.hasPrefix(" - ")
            : rest.first == end
        return isWhole ? String(value) : nil
    }

    /// The lines without their comments.
    private static func lines(of text: String) -> [String] {
        text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map {
            let code = $0.prefix { $0 != UInt8(ascii: "#") && $0 != UInt8(ascii: "\r") }
            return String(decoding: code, as: UTF8.self)
        }
    }

    private static func words(in text: String) -> [String] {
        lines(of: text).flatMap { $0.split(whereSeparator: " \t\"';&|()".contains) }
            .map(String.init)
    }
}

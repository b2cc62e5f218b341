import Console
import JobRuntime
import OperatingSystem
import Secrets

/// A batch script, converted to Unix line endings, and its `#SBATCH` lines.
package struct JobScript {
    private let lines: [[UInt8]]
    /// Whether the script's line endings or encoding were converted when the file was read.
    let isConverted: Bool

    /// The maximum size of a script after escaping: it is sent in an environment variable, which
    /// Linux limits to 128 KiB.
    ///
    /// A command line would be public, and an upload would give the job a `/work`, which many
    /// clusters have as a shared folder.
    static let sizeBytesMax = 120 << 10
    /// The largest script file that is read; four times the script limit, to allow for UTF-32.
    private static let fileSizeBytesMax = 4 * sizeBytesMax
    private static let mark = "#SBATCH"

    /// The script as lossy UTF-8 text, only for searching.
    var text: String { String(decoding: Array(lines.joined(separator: "\n".utf8)), as: UTF8.self) }

    /// The script without its comments, as a command such as `sh -c TEXT`.
    var inlineCommand: [String] {
        let code = texts.filter { $0.first { !$0.isWhitespace } != "#" }
        return texts[0].dropFirst(2).split(whereSeparator: \.isWhitespace).map(String.init)
            + ["-c", code.joined(separator: "\n") + "\n"]
    }

    /// Reads a file or a pipe; `nil` stands for standard input.
    init(path: String?) throws {
        let path = path ?? "/dev/stdin"
        guard let file = path == "/dev/stdin" ? .input : Descriptor(path: path) else {
            throw ClientFailure("Unable to open file \(path)")
        }
        try self.init(bytes: file.read(upTo: Self.fileSizeBytesMax + 1))
    }

    /// The script that runs the command of `--wrap`.
    init(wrapping command: String) throws {
        try self.init(bytes: Array("#!/bin/sh\n\(command)\n".utf8))
    }

    init(bytes: [UInt8]) throws {
        guard bytes.count <= Self.fileSizeBytesMax else { throw Self.tooLarge }
        let (newline, carriageReturn) = (UInt8(ascii: "\n"), UInt8(ascii: "\r"))
        if bytes.contains(newline), !bytes.contains(0) {
            // Split as bytes: a script may hold Latin-1, or a carriage return inside a line.
            let text = bytes.dropFirst(bytes.starts(with: "\u{FEFF}".utf8) ? 3 : 0)
            lines = text.dropLast(text.last == newline ? 1 : 0)
                .split(separator: newline, omittingEmptySubsequences: false)
                .map { Array($0.reversed().drop { $0 == carriageReturn }.reversed()) }
        } else if let file = try? TextFile(bytes: bytes) {
            lines = file.lines.map { Array($0.text.utf8) }
        } else {
            throw ClientFailure("The batch script is not a text file; to run a program, use --wrap")
        }
        let joined = Array(lines.joined(separator: [newline]))
        isConverted = joined != bytes && joined + [newline] != bytes
        guard !joined.isEmpty else { throw ClientFailure("Batch script is empty!") }
        guard joined.starts(with: "#!".utf8) else {
            throw ClientFailure(
                "This does not look like a batch script. The first line must start with #! followed "
                    + "by the path to an interpreter. For instance: #!/bin/sh")
        }
        guard escaped.utf8.count <= Self.sizeBytesMax else { throw Self.tooLarge }
    }

    /// The script's bytes, escaped for `printf %b`.
    var escaped: String {
        lines.map { line -> String in
            let isText = String(validating: line, as: UTF8.self) != nil
            let bytes = line.flatMap { byte -> [UInt8] in
                if byte == UInt8(ascii: "\\") { return [byte, byte] }
                return byte < 0x80 || isText ? [byte] : Array("\\x\(String(byte, radix: 16))".utf8)
            }
            return String(decoding: bytes, as: UTF8.self) + "\n"
        }.joined()
    }

    /// The options in the script's `#SBATCH` lines, up to its first command, as in Slurm.
    func directives(_ options: [SlurmOption]) throws -> SlurmArguments {
        var all = try SlurmArguments([], options)
        for (position, line) in header.enumerated() where line.hasPrefix(Self.mark) {
            do {
                let words = try Self.words(in: line.dropFirst(Self.mark.count))
                let arguments = try SlurmArguments(words, options)
                if let word = arguments.operands.first {
                    throw ClientFailure(
                        slurmUsage: word == "hetjob"
                            ? "hetjob is not supported; submit each part as a job"
                            : "Invalid directive found in batch script: \(word)")
                }
                all = arguments.overriding(all)
            } catch var failure as ClientFailure {
                failure.cause = "line \(position + 1): \(failure.cause)"
                throw failure
            }
        }
        return all
    }

    /// Whether the script has `#SBATCH` lines that count.
    var hasDirectives: Bool { header.contains { $0.hasPrefix(Self.mark) } }

    /// What the user should know about how the script was read.
    var warnings: [String] {
        let count = header.count
        let unread = texts.enumerated().first { position, line in
            TextFile.trimmed(line).hasPrefix("\(Self.mark) -")
                && (position >= count || !line.hasPrefix(Self.mark))
        }
        return [
            isConverted ? "the job gets the script as UTF-8 with Unix line ends" : nil,
            unread.map {
                "line \($0.offset + 1) is ignored, as in Slurm: \(Self.mark) counts only at the "
                    + "start of a line, and before the first command"
            },
        ].compactMap { $0 }
    }

    /// Advice for a `client run` of a script that has `#SBATCH` lines.
    package static func hint(for command: [String]) -> String? {
        let isShell = ["sh", "bash", "zsh"].contains(command.first.flatMap { LocalPath($0).name })
        guard let path = command.dropFirst(isShell ? 1 : 0).first,
            let start = LocalPath(path).content(sizeBytesMax: 16 << 10),
            let script = try? JobScript(bytes: start),
            script.hasDirectives
        else { return nil }
        return "run ignores the \(mark) lines in \(path); to apply them, use: client slurm sbatch "
            + Shell.quoted(path)
    }

    private var texts: [String] { lines.map { String(decoding: $0, as: UTF8.self) } }

    /// The blank lines and comments before the first command.
    private var header: [String] {
        Array(texts.prefix { [nil, "#"].contains($0.first { !$0.isWhitespace }) })
    }

    private static var tooLarge: ClientFailure {
        ClientFailure(
            "The batch script is larger than \(sizeBytesMax >> 10) KiB; move its data or commands "
                + "into a file that it reads")
    }

    /// Splits `text` into words as a shell does, honouring quotes and backslashes, and stopping at
    /// a comment.
    static func words(in text: Substring) throws -> [String] {
        var words: [String] = []
        var (word, quote, rest): (String?, Character?, Substring) = (nil, nil, text)
        while let character = rest.popFirst(), character != "#" || quote != nil {
            if character == quote {
                quote = nil
            } else if quote == nil, character == "\"" || character == "'" {
                (word, quote) = (word ?? "", character)
            } else if quote == nil, character.isWhitespace {
                if let word { words.append(word) }
                word = nil
            } else {
                let isEscape = character == "\\" && quote != "'"
                word = (word ?? "") + String(isEscape ? rest.popFirst() ?? character : character)
            }
        }
        guard quote == nil else { throw ClientFailure(slurmUsage: "a quote is not closed") }
        return words + (word.map { [$0] } ?? [])
    }
}

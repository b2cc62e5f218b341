import Foundation
import Glibc

/// Reads secrets from files or standard input, never from arguments or the environment.
package enum SecretInput {
    /// Why no secret could be read; nothing was changed.
    package struct Failure: Error {
        /// The error text: what failed, why, and what to do; never includes the input.
        package let message: String

        init(_ message: String) { self.message = message }
    }

    /// The longest secret, in bytes.
    package static let sizeBytesMax = 4_096

    private static let remedy = "provide only the token, as one word on the first line"

    /// Reads the first non-comment line of a file or pipe that only its owner can access.
    ///
    /// - Throws: If the file is open to others, unreadable, empty or longer than `sizeBytesMax`.
    package static func file(_ path: String) throws(Failure) -> String {
        let subject = "--token-file \(path)"
        guard access(path, R_OK) == 0 else {
            throw Failure("\(subject): the file is missing or unreadable")
        }
        guard isPrivate(path) else {
            throw Failure("\(subject): other users can access the file; run: chmod 600 \(path)")
        }
        let file: TextFile
        do {
            file = try TextFile(path: path, sizeBytesMax: sizeBytesMax)
        } catch .tooLarge {
            throw Failure("\(subject): the file is too long for a token; \(remedy)")
        } catch {
            throw Failure("\(subject): the file \(error)")
        }
        return try token(in: file, of: subject)
    }

    /// Whether a file exists, and only its owner has access.
    package static func isPrivate(_ path: String) -> Bool {
        var attributes = stat()
        return stat(path, &attributes) == 0 && attributes.st_mode & 0o077 == 0
    }

    /// The terminal settings from before echo was turned off.
    nonisolated(unsafe) private static var shown = termios()

    /// Prompts for a token with terminal echo off, or reads a line of standard input.
    ///
    /// - Throws: When the line is not one word of at most `sizeBytesMax`; echo is restored.
    package static func input(prompt: String) throws(Failure) -> String {
        try token(in: hiddenLine(prompt), of: isatty(0) != 0 ? "the terminal" : "the input")
    }

    /// Reads a password verbatim, with terminal echo off; empty if there is none.
    package static func password(prompt: String) throws(Failure) -> String {
        try hiddenLine(prompt)?.lines.first?.text ?? ""
    }

    private static func hiddenLine(_ prompt: String) throws(Failure) -> TextFile? {
        guard isatty(0) != 0 else { return inputLine() }
        guard tcgetattr(0, &shown) == 0 else {
            throw Failure("could not turn off terminal echo; use --token-file")
        }
        var hidden = shown
        hidden.c_lflag &= ~tcflag_t(ECHO)
        // Restore terminal echo on Ctrl-C.
        let former = signal(SIGINT) { _ in
            tcsetattr(0, TCSAFLUSH, &SecretInput.shown)
            _exit(130)
        }
        tcsetattr(0, TCSAFLUSH, &hidden)
        defer {
            tcsetattr(0, TCSAFLUSH, &shown)
            signal(SIGINT, former)
            FileHandle.standardError.write(Data("\n".utf8))
        }
        FileHandle.standardError.write(Data(prompt.utf8))
        return inputLine()
    }

    /// One line of standard input; `nil` if it is too long, or is not text.
    private static func inputLine() -> TextFile? {
        var bytes: [UInt8] = []
        while bytes.last != 0x0A, let byte = UInt8(exactly: getchar()) {
            guard bytes.count <= sizeBytesMax else { return nil }
            bytes.append(byte)
        }
        // UTF-16LE encodes a line feed as 0A 00, so append the unread NUL.
        let isWide = bytes.starts(with: [0xFF, 0xFE]) || bytes.dropFirst().first == 0
        if isWide, bytes.last == 0x0A { bytes.append(0) }
        return try? TextFile(bytes: bytes)
    }

    private static func token(in file: TextFile?, of source: String) throws(Failure) -> String {
        guard let line = file?.lines.first(where: { !$0.isBlankOrComment }),
            let token = WrittenValue.bare(line.text), !token.isEmpty,
            token.utf8.count <= sizeBytesMax,
            !token.unicodeScalars.contains(where: \.properties.isWhitespace)
        else { throw Failure("no token found in \(source); \(remedy)") }
        return token
    }
}

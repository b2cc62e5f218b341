import ControlAPI
package import Foundation
import Glibc
import OperatingSystem
import Synchronization

/// Writes to the standard streams without a buffer of our own.
package enum Output {
    private static let firstFailure = Mutex<WriteFailure?>(nil)

    /// The first failure to write a result or a task's output; the client's own notices don't count.
    package static var failure: WriteFailure? { firstFailure.withLock { $0 } }

    /// Writes bytes without escaping them.
    ///
    /// - Returns: The failure, or `nil` if all bytes were written.
    @discardableResult package static func write(
        _ bytes: some Collection<UInt8>, to descriptor: Int32
    ) -> WriteFailure? {
        // Wait if the write would block: a program that shares the stream, such as sshd, may have
        // made the stream non-blocking.
        if Descriptor(borrowing: descriptor).write(bytes, waits: true) { return nil }
        return WriteFailure(descriptor: descriptor, code: errno)
    }

    /// Writes a result or a task's output, and records a failure in `failure`.
    package static func deliver(_ bytes: some Collection<UInt8>, to descriptor: Int32)
        throws(WriteFailure)
    {
        guard let failure = write(bytes, to: descriptor) else { return }
        firstFailure.withLock { $0 = $0 ?? failure }
        throw failure
    }

    /// Whether the descriptor is a terminal that was closed.
    ///
    /// Writes to it start failing some time before the SIGHUP arrives.
    package static func isHungUp(_ descriptor: Int32) -> Bool {
        guard Descriptor(borrowing: descriptor).type == S_IFCHR else { return false }
        var entry = pollfd(fd: descriptor, events: 0, revents: 0)
        return poll(&entry, 1, 0) > 0 && entry.revents & Int16(POLLHUP) != 0
    }

    /// Writes one line with its control characters escaped; a failed write is reported when the
    /// client exits.
    package static func line(_ text: String) { try? line(text, isFollowed: false) }

    /// Writes each text as one line, with its control characters escaped.
    package static func lines(_ texts: [String]) { texts.forEach(line) }

    /// Writes JSON; a failure is reported at the exit.
    package static func json(_ value: some Encodable) throws {
        try line(JSONText(of: value), isFollowed: false)
    }

    /// Writes a `client:` notice to standard error; `nil` writes nothing.
    package static func notice(_ text: String?) { if let text { error("client: \(text)") } }

    /// Writes one line, with its control characters escaped.
    ///
    /// - Throws: With `isFollowed`, `ClientExit` with SIGPIPE's exit code if the write fails.
    package static func line(_ text: String, isFollowed: Bool) throws {
        try line(escaped: TerminalText.escaped(text), isFollowed: isFollowed)
    }

    /// Writes JSON; with `isFollowed`, a failed write throws `ClientExit`.
    package static func line(_ json: JSONText, isFollowed: Bool) throws {
        try line(escaped: json.text, isFollowed: isFollowed)
    }

    private static func line(escaped text: String, isFollowed: Bool) throws {
        do {
            try deliver((text + "\n").utf8, to: 1)
        } catch {
            if isFollowed { throw ClientExit(WriteFailure.closedPipeExitCode) }
        }
    }

    /// Writes one line to standard error, with its control characters escaped; a terminal gets
    /// short IDs.
    package static func error(_ text: String) {
        let typed = TypedCommand.current.map { $0.invocation + $0.command }
        quote(ShortID.shown(text, on: 2, except: typed ?? []))
    }

    /// Writes a line of another program to standard error, with its control characters escaped.
    package static func quote(_ text: String) {
        var settings = termios()
        // A raw terminal needs explicit carriage returns, and the cursor may be anywhere.
        let isRaw = tcgetattr(2, &settings) == 0 && settings.c_oflag & tcflag_t(OPOST) == 0
        let line = TerminalText.escaped(text)
        LiveLine.whileHidden { write((isRaw ? "\r\n\(line)\r\n" : line + "\n").utf8, to: 2) }
    }
}

/// Encoded JSON that is safe to show in a terminal.
package struct JSONText {
    /// The JSON, with control characters escaped.
    package let text: String

    /// Wraps a node's JSON response unchanged.
    package init(_ encoded: Data) {
        text = TerminalText.escapedJSON(String(decoding: encoded, as: UTF8.self))
    }

    /// Encodes a value, with sorted keys.
    package init(of value: some Encodable, isPretty: Bool = true) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [
            isPretty ? .prettyPrinted : [], .sortedKeys, .withoutEscapingSlashes,
        ]
        self.init(try encoder.encode(value))
    }
}

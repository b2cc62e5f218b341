import ArgumentParser
import ControlAPI
import Foundation
import Glibc
import Synchronization

/// Writes to the standard streams without a buffer of our own.
enum Output {
    private static let firstFailure = Mutex<WriteFailure?>(nil)

    /// The first failure to write a result or a task's output; the client's own notices don't count.
    static var failure: WriteFailure? { firstFailure.withLock { $0 } }

    /// Writes bytes as they are.
    ///
    /// - Returns: Why not all of them were written, if so.
    @discardableResult
    static func write(_ bytes: some Collection<UInt8>, to descriptor: Int32) -> WriteFailure? {
        let bytes = Array(bytes)
        var written = 0
        while written < bytes.count {
            let (count, code) = bytes[written...].withUnsafeBytes {
                (Glibc.write(descriptor, $0.baseAddress, $0.count), errno)
            }
            if count < 0, isPassing(code, on: descriptor, for: POLLOUT) { continue }
            guard count > 0 else {
                return WriteFailure(descriptor: descriptor, code: count < 0 ? code : EIO)
            }
            written += count
        }
        return nil
    }

    /// Writes a result or a task's output, and records a failure in `failure`.
    static func deliver(_ bytes: some Collection<UInt8>, to descriptor: Int32) throws(WriteFailure)
    {
        guard let failure = write(bytes, to: descriptor) else { return }
        firstFailure.withLock { $0 = $0 ?? failure }
        throw failure
    }

    /// Whether a read or write that failed is to be tried again; waits until that makes sense.
    ///
    /// A stream never blocks when some other program that shares it, such as the one at the other
    /// end of an `ssh`, has set it so.
    static func isPassing(_ error: Int32, on descriptor: Int32, for readiness: Int32) -> Bool {
        guard error == EAGAIN else { return error == EINTR }
        var entry = pollfd(fd: descriptor, events: Int16(readiness), revents: 0)
        return poll(&entry, 1, -1) > 0 || errno == EINTR
    }

    /// Whether a stream goes to a terminal that was closed.
    ///
    /// Writes to it fail from then on, for some time before the SIGHUP comes that tells of it.
    static func isHungUp(_ descriptor: Int32) -> Bool {
        var state = stat()
        guard fstat(descriptor, &state) == 0, state.st_mode & S_IFMT == S_IFCHR else {
            return false
        }
        var entry = pollfd(fd: descriptor, events: 0, revents: 0)
        return poll(&entry, 1, 0) > 0 && entry.revents & Int16(POLLHUP) != 0
    }

    /// Writes one line with its control characters escaped; a failure is reported at the exit.
    static func line(_ text: String) { try? line(text, isFollowed: false) }

    /// Writes JSON; a failure is reported at the exit.
    static func line(_ json: JSONText) { try? line(json, isFollowed: false) }

    /// Writes a line of many, of which more come while somebody follows.
    ///
    /// - Throws: `ExitCode`, that of a program that SIGPIPE has ended, when what is followed can't be
    ///   written any more.
    static func line(_ text: String, isFollowed: Bool) throws {
        try line(escaped: TerminalText.escaped(text), isFollowed: isFollowed)
    }

    /// The same for JSON.
    static func line(_ json: JSONText, isFollowed: Bool) throws {
        try line(escaped: json.text, isFollowed: isFollowed)
    }

    private static func line(escaped text: String, isFollowed: Bool) throws {
        do {
            try deliver((text + "\n").utf8, to: 1)
        } catch {
            if isFollowed { throw ExitCode(WriteFailure.closedPipeExitCode) }
        }
    }

    /// Writes one line to standard error, with its control characters escaped.
    static func error(_ text: String) {
        var settings = termios()
        // A raw terminal does not return its cursor, which a program may have left anywhere.
        let isRaw = tcgetattr(2, &settings) == 0 && settings.c_oflag & tcflag_t(OPOST) == 0
        let line = TerminalText.escaped(text)
        LiveLine.whileHidden { write((isRaw ? "\r\n\(line)\r\n" : line + "\n").utf8, to: 2) }
    }
}

/// Encoded JSON that is safe to show in a terminal.
struct JSONText {
    let text: String

    init(_ encoded: Data) {
        text = TerminalText.escapedJSON(String(decoding: encoded, as: UTF8.self))
    }
}

/// A table for people: columns as wide as their widest cell.
struct Table {
    var rows: [[String]]

    init(header: [String]) {
        rows = [header]
    }

    /// The lines, with control characters escaped and without blanks at their ends.
    var lines: [String] {
        let rows = rows.map { $0.map(TerminalText.escaped) }
        let columns = rows.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in
            rows.map { column < $0.count ? $0[column].count : 0 }.max() ?? 0
        }
        return rows.map { Table.line(of: $0, widths) }
    }

    /// One row of escaped cells in columns of these widths.
    static func line(of row: [String], _ widths: [Int]) -> String {
        var line = ""
        for (column, cell) in row.enumerated() {
            line += cell
            if column + 1 < row.count {
                line += String(repeating: " ", count: widths[column] - cell.count + 2)
            }
        }
        while line.last == " " { line.removeLast() }
        return line
    }
}

/// JSON for people and programs alike.
func json(_ value: some Encodable) throws -> JSONText {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
    return JSONText(try encoder.encode(value))
}

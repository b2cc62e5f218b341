package import Foundation

/// The data of an event named `gap`: events before it may be missing.
package struct EventGap: Codable, Hashable, Sendable {
    /// `overrun`, `restart`, `other_node` or `unknown_id`.
    package var reason: String
    /// The same for people.
    package var message: String

    /// The event's name.
    package static let name = "gap"

    /// Makes a notice.
    package init(reason: String, message: String) {
        self.reason = reason
        self.message = message
    }
}

/// One server-sent event.
package struct StreamEvent: Hashable, Sendable {
    /// `task`, `node` or `gap`.
    package let name: String
    /// Its JSON.
    package let data: Data
}

/// Splits a stream of server-sent events, of which each has its data on one line, its last.
///
/// Source: HTML Living Standard, "Server-sent events".
package struct EventLines: Sendable {
    /// The ID to resume after: that of the last whole event or keep-alive.
    package private(set) var lastID: String?

    private var lines = LineSplitter()
    private var name = ""
    /// The ID of the event that is being read.
    private var id: String?

    /// The request header that resumes a stream.
    package static let resumeHeader = "last-event-id"

    /// Begins at the first byte of a stream.
    package init() {}

    /// Takes in what came next; returns the events that are whole now.
    ///
    /// - Throws: `LineFailure` when a line is too long.
    package mutating func take(_ bytes: some Sequence<UInt8>) throws(LineFailure) -> [StreamEvent] {
        var events: [StreamEvent] = []
        for line in try lines.take(bytes) {
            if let data = Self.value(of: "data:", in: line) {
                events.append(StreamEvent(name: name, data: data))
                lastID = id
            } else if let value = Self.value(of: "event:", in: line) {
                name = String(decoding: value, as: UTF8.self)
            } else if let value = Self.value(of: "id:", in: line) {
                id = String(decoding: value, as: UTF8.self)
            } else if line.isEmpty {
                (name, lastID) = ("", id)
            }
        }
        return events
    }

    private static func value(of field: String, in line: Data) -> Data? {
        guard line.starts(with: field.utf8) else { return nil }
        let rest = line.dropFirst(field.utf8.count)
        return Data(rest.dropFirst(rest.first == UInt8(ascii: " ") ? 1 : 0))
    }
}

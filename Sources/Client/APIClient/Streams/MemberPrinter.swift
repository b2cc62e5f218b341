package import Console
package import ControlAPI
import Foundation
import Glibc

/// Prints the output of an array's members, one member after another.
///
/// It does not buffer a member's whole output. After a disconnect the node resends the chunk from
/// its start, and the printer skips the bytes that it has already printed.
package struct MemberPrinter {
    /// Returns the prefix for each output line of an array member; if `nil`, lines are not tagged.
    package var tag: ((UInt32) throws -> String)?
    /// If set, prefixes each line with a timestamp.
    package var stamps: LineTimestamper?
    /// Writes bytes to a descriptor.
    var write: ([UInt8], Int32) throws(WriteFailure) -> Void = LiveLine.deliver
    /// Called once for each array member that did not succeed, after its output was written.
    package var memberFailed: ((UInt32, MemberEndView) throws -> Void)?
    /// Whether a node could not read some of the output.
    package private(set) var hasGap = false

    /// The print position in the current member's standard output or standard error.
    private struct Stream {
        let descriptor: Int32
        let isTerminal: Bool
        var printedBytes = 0
        /// How many bytes of this stream were received on the current connection.
        var receivedBytes = 0
        var isLineOpen = false
    }

    private var streams = [1, 2].map { Stream(descriptor: $0, isTerminal: isatty($0) != 0) }
    /// The last array member in the current chunk whose output was printed in full.
    private var lastEnded: UInt32?
    private var prefix: [UInt8]?
    private var pending: [UInt8] = []
    private var pendingDescriptor: Int32 = 1
    private var noticeCount = 0

    private static let noticesMax = 20
    private static let newline = UInt8(ascii: "\n")

    /// Creates a printer without prefixes.
    package init() {}

    /// Prepares for the node to resend the current chunk from its start.
    mutating func rewind() {
        for index in streams.indices { streams[index].receivedBytes = 0 }
    }

    mutating func print(_ frames: [LogFrame]) throws {
        for frame in frames {
            if frame.hasGap == true { hasGap = true }
            if let notice = frame.notice { try report(notice) }
            if frame.chunkEnd != nil { lastEnded = nil }
            guard let member = frame.member, lastEnded.map({ member > $0 }) ?? true else {
                continue
            }
            if let data = frame.data { try take(data, of: frame, member) }
            if let end = frame.memberEnd { try finish(member, end) }
        }
        try flush()
    }

    private mutating func take(_ data: Data, of frame: LogFrame, _ member: UInt32) throws {
        let index = frame.stream == "stderr" ? 1 : 0
        let new = data.dropFirst(max(streams[index].printedBytes - streams[index].receivedBytes, 0))
        streams[index].receivedBytes += data.count
        streams[index].printedBytes += new.count
        if prefix == nil, let tag { prefix = Array((try tag(member) + "\t").utf8) }
        let stamped = stamps?.take(
            new, isError: index == 1,
            time: ClockZone.local.text(frame.time ?? "", showsMilliseconds: true))
        try add(stamped ?? Array(new), to: index)
    }

    private mutating func finish(_ member: UInt32, _ end: MemberEndView) throws {
        for (isError, bytes) in stamps?.finish() ?? [] { try add(bytes, to: isError ? 1 : 0) }
        for (index, stream) in streams.enumerated() {
            // Add a missing final newline, unless the output has no line prefixes and goes to a
            // file or pipe.
            if stream.isLineOpen, stream.isTerminal || tag != nil || stamps != nil {
                try add([Self.newline], to: index)
            }
            streams[index] = Stream(descriptor: stream.descriptor, isTerminal: stream.isTerminal)
        }
        (lastEnded, prefix) = (member, nil)
        guard let memberFailed, end.state != .complete else { return }
        try flush()
        try memberFailed(member, end)
    }

    private mutating func add(_ bytes: [UInt8], to index: Int) throws {
        if streams[index].descriptor != pendingDescriptor { try flush() }
        pendingDescriptor = streams[index].descriptor
        var rest = bytes[...]
        while !rest.isEmpty {
            var end = rest.endIndex
            if let prefix {
                if !streams[index].isLineOpen { pending += prefix }
                end = rest.firstIndex(of: Self.newline).map { $0 + 1 } ?? end
            }
            pending += rest[..<end]
            streams[index].isLineOpen = rest[end - 1] != Self.newline
            rest = rest[end...]
        }
    }

    private mutating func report(_ notice: String) throws {
        noticeCount += 1
        guard noticeCount <= Self.noticesMax else { return }
        try flush()
        Output.notice(notice)
    }

    private mutating func flush() throws {
        guard !pending.isEmpty else { return }
        defer { pending.removeAll(keepingCapacity: true) }
        try write(pending, pendingDescriptor)
    }
}

package import ControlAPI
import Foundation

/// Formats a task's log frames for printing: adds times and tags, and keeps lines whole.
package struct LogLines {
    /// Bytes for standard output or standard error.
    package typealias Piece = (isError: Bool, bytes: [UInt8])

    private var stamps: LineTimestamper?
    private let isTagged: Bool
    private let urgentRank: Int?
    /// Two buffers that interleave the lines of all ranks: for standard output, then for standard
    /// error.
    private var merged = [RankLines(), RankLines()]

    /// Creates a formatter; `urgentRank` is not line-buffered, so that its prompts appear.
    package init(hasTimes: Bool = false, isTagged: Bool = false, urgentRank: Int? = nil) {
        stamps = hasTimes ? LineTimestamper() : nil
        (self.isTagged, self.urgentRank) = (isTagged, urgentRank)
    }

    /// Adds a frame, and returns the output that is now ready to print.
    package mutating func take(_ frame: LogFrame) -> [Piece] {
        guard let data = frame.data else {
            return frame.isNewAttempt == true ? finishRanks(endsLine: true) : []
        }
        let isError = frame.stream == "stderr"
        let time =
            stamps == nil ? "" : ClockZone.local.text(frame.time ?? "", showsMilliseconds: true)
        guard let rank = frame.rank else {
            return [(isError, stamps?.take(data, isError: isError, time: time) ?? Array(data))]
        }
        let prefix = (isTagged ? "\(rank)\t" : "") + (stamps == nil ? "" : "\(time) ")
        let bytes = merged[isError ? 1 : 0].take(
            Array(data), of: rank, prefix: prefix, isUrgent: rank == urgentRank)
        return [(isError, bytes)]
    }

    /// Returns the unfinished lines at the end of the log.
    package mutating func finish() -> [Piece] {
        (stamps?.finish() ?? []) + finishRanks(endsLine: false)
    }

    private mutating func finishRanks(endsLine: Bool) -> [Piece] {
        merged.indices.map { ($0 == 1, merged[$0].finish(endsLine: endsLine)) }
            .filter { !$0.1.isEmpty }
    }
}

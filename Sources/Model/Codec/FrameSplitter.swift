/// Cuts a stream of bytes into frames: four bytes of size, big-endian, then the frame.
///
/// Buffers at most a partial frame plus the latest input.
package struct FrameSplitter: Sendable {
    /// An invalid frame size, after which the next frame cannot be located.
    package enum Failure: Error, Equatable, Sendable {
        /// A frame's size prefix is zero or exceeds the limit.
        case wrongSize(UInt32)
    }

    private var bytes: [UInt8] = []
    private var position = 0

    /// How many bytes precede a frame.
    package static let headerSizeBytes = 4

    /// Begins at the first byte of a stream.
    package init() {}

    /// How many bytes are buffered.
    package var heldSizeBytes: Int { bytes.count - position }

    /// Buffers received bytes.
    package mutating func append(_ part: some Sequence<UInt8>) {
        // Dropping the consumed bytes is cheap: at most a partial frame follows.
        bytes.removeFirst(position)
        position = 0
        bytes.append(contentsOf: part)
    }

    /// Removes and returns the next complete frame.
    ///
    /// - Parameter sizeBytesMax: The frame's size limit.
    /// - Returns: The frame; `nil` if it is still incomplete.
    /// - Throws: `Failure` for an invalid size, also on all later calls.
    package mutating func next(
        sizeBytesMax: Int = Channel.frameSizeBytesMax
    ) throws(Failure) -> [UInt8]? {
        let begin = position + FrameSplitter.headerSizeBytes
        guard begin <= bytes.count else { return nil }
        let size = bytes[position..<begin].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        guard size > 0, size <= sizeBytesMax else { throw .wrongSize(size) }
        guard bytes.count - begin >= Int(size) else { return nil }
        position = begin + Int(size)
        return Array(bytes[begin..<position])
    }
}

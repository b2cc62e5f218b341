/// Iterates over the raw frames of tagged fields.
private struct TaggedFrames {
    private var reader: ByteReader
    /// The next unread frame: its tag, and all of its bytes.
    private(set) var first: (tag: UInt64, bytes: ArraySlice<UInt8>)?

    init(_ bytes: [UInt8]) {
        reader = ByteReader(bytes)
        takeNext()
    }

    mutating func takeNext() {
        var rest = reader
        guard let tag = try? rest.varint(), (try? rest.blob(max: rest.remaining)) != nil,
            let bytes = try? reader.raw(reader.remaining - rest.remaining)
        else { return first = nil }
        first = (tag, bytes)
    }
}

extension ByteWriter {
    /// Writes two sorted, disjoint lists of tagged fields, merged in tag order.
    ///
    /// Unknown tags may lie between known ones, and no node can read a record with unsorted tags.
    package mutating func fields(_ known: [UInt8], and unknown: [UInt8]) {
        guard !unknown.isEmpty else { return raw(known) }
        var known = TaggedFrames(known)
        var unknown = TaggedFrames(unknown)
        while let frame = known.first {
            if let other = unknown.first, other.tag < frame.tag {
                raw(other.bytes)
                unknown.takeNext()
            } else {
                raw(frame.bytes)
                known.takeNext()
            }
        }
        while let frame = unknown.first {
            raw(frame.bytes)
            unknown.takeNext()
        }
    }
}

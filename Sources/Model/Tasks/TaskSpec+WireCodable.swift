extension TaskSpec: WireCodable {
    /// The largest encoding of a spec that a node accepts, in bytes.
    package static let sizeBytesMax = 256 << 10
    /// The longest single text in a spec, in bytes.
    package static let textSizeBytesMax = 128 << 10
    /// The length limit for each list: arguments, variables, volumes and constraints.
    package static let listCountMax = 4096

    private static let taskFields = fields.sorted { $0.tag < $1.tag }
    private static let allFields = (fields + ContainerOptions.fields).sorted { $0.tag < $1.tag }
    /// The fields by tag; traps on a duplicate tag.
    private static let fieldsByTag = Dictionary(
        uniqueKeysWithValues: allFields.map { ($0.tag, $0) })

    /// Writes the non-default fields, in order of their tags.
    package func encode(into writer: inout ByteWriter) {
        guard !unknownFields.isEmpty else { return writer.counted(encodeKnownFields) }
        var known = ByteWriter()
        encodeKnownFields(into: &known)
        writer.counted { [unknownFields] in $0.fields(known.bytes, and: unknownFields) }
    }

    private func encodeKnownFields(into content: inout ByteWriter) {
        // Skip the container options if none is set, as in most tasks: encoding is on a hot path.
        let fields = options == ContainerOptions() ? TaskSpec.taskFields : TaskSpec.allFields
        withUnsafePointer(to: self) { spec in
            for field in fields { field.write(spec, &content) }
        }
    }

    /// Reads a spec; unknown fields are kept.
    package init(from reader: inout ByteReader) throws(CodecError) {
        var fields = ByteReader(try reader.blob(max: TaskSpec.sizeBytesMax))
        var spec = TaskSpec(command: [])
        spec.unknownFields = try fields.fields { (tag, content) throws(CodecError) in
            guard let field = TaskSpec.fieldsByTag[tag] else { return false }
            try field.read(&spec, &content)
            return true
        }
        guard spec.hasProgram else { throw .malformed }
        self = spec
    }

    /// Whether the spec survives encoding and decoding unchanged.
    ///
    /// A spec over the codec's limits can be written, but no peer or restarted node could read it.
    package var isReadable: Bool {
        let bytes = encoded
        return bytes.count <= TaskSpec.sizeBytesMax && (try? TaskSpec(decoding: bytes)) == self
    }
}

extension TaskSpec {
    /// The tags of unknown, newer fields that prevent this node from running the task.
    ///
    /// From tag 20 on, even tags must be understood, and odd ones may be ignored. A field whose
    /// meaning changes gets a new tag. The list's length is capped, since it is shown to users.
    package var fieldsNotUnderstood: [UInt64] {
        var reader = ByteReader(unknownFields)
        var tags: [UInt64] = []
        while reader.remaining > 0, tags.count < ContainerOptions.listCountMax,
            let tag = try? reader.varint(), (try? reader.blob(max: TaskSpec.sizeBytesMax)) != nil
        {
            if tag.isMultiple(of: 2) { tags.append(tag) }
        }
        return tags
    }
}

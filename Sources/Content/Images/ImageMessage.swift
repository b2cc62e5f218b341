import Messaging
import Model

/// A message between nodes about images.
enum ImageMessage {
    /// The sender's catalog has this fingerprint.
    case offer(fingerprint: UInt64)
    /// Rows of the sender's catalog; with `wantsYours`, the receiver replies with all of its own.
    case rows([ImageCatalog.Row], wantsYours: Bool)
    /// Catalog rows that include their owners.
    case ownedRows([ImageCatalog.Row], wantsYours: Bool)
    /// Asks the receiver to store an image and its name, and to report progress.
    ///
    /// The request is repeated until the copy is complete.
    case copy(ImageCopyWaits.ID, ImageCatalog.Row)
    /// Whether the sender has stored the image and its name, and how much it has fetched so far.
    case copied(ImageCopyWaits.ID, isDone: Bool, fetchedBytes: UInt64)

    /// The numbers 3 and 4 were used by earlier releases.
    private enum Kind: UInt8 {
        case offer = 1
        case rows = 2
        case copy = 5
        case copied = 6
        case ownedRows = 7
    }

    var encoded: [UInt8] {
        var writer = ByteWriter()
        switch self {
        case .offer(let fingerprint):
            writer.byte(Kind.offer.rawValue)
            writer.fixed64(fingerprint)
        case .rows(let rows, let wantsYours):
            writer.byte(Kind.rows.rawValue)
            writer.bool(wantsYours)
            writer.list(rows) { $1.encode(into: &$0) }
        case .ownedRows(let rows, let wantsYours):
            writer.byte(Kind.ownedRows.rawValue)
            writer.bool(wantsYours)
            writer.list(rows) { writer, row in
                row.encode(into: &writer)
                writer.string(row.entry.owner ?? "")
            }
        case .copy(let wait, let row):
            writer.byte(Kind.copy.rawValue)
            writer.varint(wait.value)
            row.encode(into: &writer)
        case .copied(let wait, let isDone, let fetchedBytes):
            writer.byte(Kind.copied.rawValue)
            writer.varint(wait.value)
            writer.bool(isDone)
            writer.varint(fetchedBytes)
        }
        return writer.bytes
    }

    init(decoding bytes: [UInt8]) throws(CodecError) {
        var reader = ByteReader(bytes)
        guard let kind = Kind(rawValue: try reader.byte()) else { throw .malformed }
        switch kind {
        case .offer: self = .offer(fingerprint: try reader.fixed64())
        case .rows:
            let wantsYours = try reader.bool()
            let rows = try reader.list(max: RegisterGossip.rowsMax) { (reader) throws(CodecError) in
                try ImageCatalog.Row(from: &reader)
            }
            self = .rows(rows, wantsYours: wantsYours)
        case .ownedRows:
            let wantsYours = try reader.bool()
            let rows = try reader.list(max: RegisterGossip.rowsMax) { (reader) throws(CodecError) in
                var row = try ImageCatalog.Row(from: &reader)
                let owner = try reader.string(max: TaskSpec.submitterSizeBytesMax)
                row.entry.owner = owner.isEmpty ? nil : owner
                return row
            }
            self = .ownedRows(rows, wantsYours: wantsYours)
        case .copy:
            let wait = ImageCopyWaits.ID(try reader.varint())
            self = .copy(wait, try ImageCatalog.Row(from: &reader))
        case .copied:
            let wait = ImageCopyWaits.ID(try reader.varint())
            let isDone = try reader.bool()
            self = .copied(wait, isDone: isDone, fetchedBytes: try reader.varint())
        }
        try reader.end()
    }
}

extension ImageCatalog.Row {
    /// The disk writes that store the row.
    ///
    /// The owner is stored under a separate key.
    var writes: [DurableWrite] {
        let key = Array(name.storedText.utf8)
        let plain = DurableWrite.put(.images, key: key, value: encoded)
        guard entry.owner != nil else { return [plain] }
        let owned = ImageMessage.ownedRows([self], wantsYours: false).encoded
        return [plain, .put(.images, key: key + [0], value: owned)]
    }

    /// Decodes a catalog row from disk; `nil` if it is damaged.
    init?(stored row: DurableImage.Row) {
        if row.key.last == 0 {
            guard case .ownedRows(let rows, _)? = try? ImageMessage(decoding: row.value),
                let first = rows.first
            else { return nil }
            self = first
        } else {
            guard let plain = try? ImageCatalog.Row(decoding: row.value) else { return nil }
            self = plain
        }
    }
}

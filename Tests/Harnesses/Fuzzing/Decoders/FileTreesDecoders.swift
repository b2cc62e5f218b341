import Model

@testable import FileTrees

/// The decoders of untrusted bytes and text in `FileTrees`.
enum FileTreesDecoders {
    static let all: [ByteDecoder] = [
        ByteDecoder("FileTrees.BlobCodec", .unwritten) { try Array(BlobCodec().decode($0)) },
        ByteDecoder("FileTrees.TreeManifest", .canonical) { bytes in
            let manifest = try TreeManifest(content: bytes[...], digest: BlobDigest(hashing: bytes))
            return TreeManifest.content(
                pages: manifest.pages, sizeBytes: manifest.tree.sizeBytes,
                entryCount: manifest.tree.entryCount)
        },
        ByteDecoder("FileTrees.ManifestPage", .settled) { bytes in
            var page = ManifestPage()
            var validator = ManifestValidator(
                sizeBytes: TreeLimits.sizeBytesMax, entryCount: TreeLimits.entryCountMax)
            for record in try ManifestPage.records(in: bytes[...]) {
                try? validator.check(record)
                page.append(record)
            }
            return page.content
        },
        ByteDecoder("FileTrees.StampFrame", .settled) { bytes in
            var frame = StampFrame()
            for stamp in try StampFrame.stamps(in: bytes) { frame.append(stamp) }
            return frame.content
        },
        ByteDecoder("FileTrees.JournalFile", .settled) { bytes in
            let (header, entries) = try JournalFile.decode(bytes)
            return JournalFile.encode(header, entries)
        },
        ByteDecoder("FileTrees.JournalEntry", .settled) { bytes in
            var (reader, writer) = (ByteReader(bytes), ByteWriter())
            try JournalEntry(from: &reader).encode(into: &writer)
            return writer.bytes
        },
        ByteDecoder("FileTrees.EditMessage", .settled) { bytes in
            _ = EditReply.all(in: bytes)
            return try Array(EditMessage(bytes[...]).framed.dropFirst(8))
        },
        ByteDecoder("FileTrees.SyncEntry", .settled) { bytes in
            var (reader, folder, writer) = (ByteReader(bytes), ByteReader(bytes), ByteWriter())
            _ = try? SyncedFolder(from: &folder)
            try SyncEntry(from: &reader).encode(into: &writer)
            return writer.bytes
        },
        ByteDecoder("FileTrees.IgnoreFile", .unwritten) { bytes in
            let lines = (IgnoreFile.lines(ofText: bytes) ?? []).map { $0[...] }
            let names = bytes.prefix(256).split { $0 == .slash || $0 == .newline }
            guard !names.isEmpty else { return [] }
            for file in [IgnoreFile(bytes, depth: 0), IgnoreFile(lines: lines, depth: 0)] {
                _ = (file.verdict(on: names, isFolder: true), file.mayInclude(below: names))
            }
            _ = GitListing(bytes, ignoresCase: true).kind(of: names[...])
            _ = PackedRefs.commits(in: bytes, of: try TreePath(".git"))
            return []
        },
        ByteDecoder("FileTrees.DownloadGlobs", .unwritten) { bytes in
            let text = String(decoding: bytes, as: UTF8.self)
            _ = try DownloadGlobs([text]).decision(on: TreePath(text), isFolder: true)
            return []
        },
        ByteDecoder("FileTrees.BlobBatch", .canonical) { bytes in
            var batch = BlobBatch()
            let blobs = try [bytes.prefix(35), bytes.dropFirst(35)].flatMap {
                try $0.withUnsafeBytes { try batch.take($0) }
            }
            guard batch.isAtBoundary else { throw CodecError.malformed }
            return blobs.flatMap { BlobBatch.header(of: $0) + $0.bytes }
        },
        ByteDecoder("FileTrees.TreeBlob", .canonical) { bytes in
            guard let blobs = TreeBlob.list(in: bytes) else { throw CodecError.malformed }
            return blobs.flatMap(\.bytes)
        },
        ByteDecoder(TreeNews.self),
        ByteDecoder(RankPart.Notes.self, .settled),
        ByteDecoder(SharedFolder.Memory.self, .settled),
        ByteDecoder(text: "FileTrees.TreePath, text") { try TreePath($0).description },
    ]
}

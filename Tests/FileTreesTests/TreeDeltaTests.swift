import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

/// Tests that comparing and validating trees decodes only the manifest pages that have changed.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct TreeDeltaTests {
    /// An in-memory blob source that caches manifest pages and counts reads.
    private final class Store: BlobSource {
        let blobs = MemoryBlobs()
        let pageCache: PageCache? = PageCache()
        var readCount = 0

        func blob(_ digest: BlobDigest) throws -> [UInt8] {
            readCount += 1
            return try blobs.blob(digest)
        }
    }

    /// A tree's entries by path, each with its extents.
    private typealias Content = [TreePath: [ManifestRecord]]

    private let store = Store()

    private func manifest(of records: [ManifestRecord]) throws -> TreeManifest {
        let outlet = BlobOutlet(store.blobs)
        var writer = ManifestWriter(outlet: outlet)
        for record in records { try writer.append(record) }
        let tree = try writer.finish()
        try outlet.finish()
        return try TreeManifest(root: tree.digest, from: store)
    }

    private func records(of content: Content) -> [ManifestRecord] {
        content.sorted { $0.key < $1.key }.flatMap(\.value)
    }

    private func folder(_ path: TreePath, mode: UInt32 = 0o755) -> [ManifestRecord] {
        [.entry(TreeEntry(path: path, kind: .folder, mode: mode, modifiedNanoseconds: 0))]
    }

    private func file(_ path: TreePath, version: Int = 0, pieces: Int = 1) -> [ManifestRecord] {
        [.entry(TreeEntry(path: path, kind: .file, mode: 0o644, modifiedNanoseconds: 0))]
            + (1...pieces).map {
                // Only the file's last extent depends on `version`.
                let name = "\(path) \($0) \($0 == pieces ? version : 0)"
                let blob = BlobDigest(hashing: Array(name.utf8))
                return .extent(Extent(blob: blob, blobSizeBytes: 9, offset: 0, length: 9))
            }
    }

    /// A sample tree in which folders, and some single files, span several manifest pages.
    private func project() throws -> Content {
        var content: Content = [:]
        for number in 0..<4_000 {
            let path = try TreePath("\(number / 1_000)/\(number / 250)/\(number)")
            content[path] = file(path, pieces: number % 997 == 0 ? 1_500 : 1)
            for above in [path.parent, path.parent.parent] { content[above] = folder(above) }
        }
        return content
    }

    private func delta(from old: TreeManifest, to new: TreeManifest) throws -> TreeDelta {
        let scratch = try Scratch()
        try SavedManifest.save(old, from: store, in: scratch.path)
        let saved = try #require(SavedManifest(in: scratch.path, pageCache: store.pageCache))
        store.readCount = 0
        return try TreeDelta(from: saved, to: new, in: store)
    }

    /// The content that an overlay mount would show with `delta` as a layer on top of `old`.
    private func applying(_ delta: TreeDelta, to old: Content) throws -> Content {
        var (layer, isWritten) = (Content(), delta.isWritten[...])
        var current: TreePath?
        for page in delta.pages {
            for record in try ManifestPage.records(
                inBlob: store.blobs.blob(page), codec: BlobCodec())
            {
                if case .entry(let entry) = record {
                    current = isWritten.removeFirst() ? entry.path : nil
                }
                if let current { layer[current, default: []].append(record) }
            }
        }
        #expect(isWritten.isEmpty)
        for path in layer.keys + delta.removed where !path.parent.isRoot {
            #expect(layer[path.parent]?.count == 1, "the layer lacks the folder of \(path)")
        }
        let hiding = Set(delta.removed + layer.filter { $0.value.count > 1 }.keys)
        return old.filter {
            !sequence(first: $0.key, next: \.parent).prefix { !$0.isRoot }.contains(
                where: hiding.contains)
        }.merging(layer) { $1 }
    }

    @Test(arguments: UInt64(1)...12)
    func `a layer over the old tree shows the new one, after any edits`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let old = try project()
        var new = old
        for version in 1...Int.random(in: 1...6, using: &random) {
            let kind = Int.random(in: 0..<3, using: &random)
            let paths = new.filter { min($0.value.count - 1, 2) == kind }.keys.sorted()
            guard let path = paths.randomElement(using: &random) else { continue }
            let pieces = max(1, (new[path]?.count ?? 0) - 1)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: new = new.filter { !path.contains($0.key) }
            case 1:
                new = new.filter { !path.contains($0.key) }
                new[path] = file(path, version: version, pieces: pieces)
            case 2: new[path] = folder(path, mode: 0o700)
            default:
                let sibling = try TreePath("\(path)a")
                new[sibling] = file(sibling)
            }
        }
        let delta = try delta(
            from: manifest(of: records(of: old)), to: manifest(of: records(of: new)))
        let isSame = try applying(delta, to: old) == new
        #expect(isSame)
    }

    @Test func `after one edit, only a few of the pages are read`() throws {
        var content = try project()
        let old = try manifest(of: records(of: content))
        try old.validate(from: store)
        let path = try TreePath("2/9/2400")
        content[path] = file(path, version: 1)
        let new = try manifest(of: records(of: content))
        store.readCount = 0
        try new.validate(from: store)
        try new.forEachDataBlob(from: store) { _ in }
        _ = try (new.sketch(from: store), TreeSample(of: new, from: store))
        #expect(store.readCount == 1 && new.pages.count > 2 * PageCache.treePageCountMin)
        let delta = try delta(from: old, to: new)
        #expect(delta.isWorthwhile && delta.size == TreeProgress(entryCount: 3, sizeBytes: 9))
        #expect(store.readCount < new.pages.count / 3)
    }

    @Test(arguments: UInt64(1)...40)
    func `pages that are valid alone are checked against their neighbours`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let whole = try manifest(of: records(of: project()))
        try whole.validate(from: store)
        var pages = whole.pages
        let index = Int.random(in: 1..<pages.count, using: &random)
        switch seed % 3 {
        case 0: pages.remove(at: index - 1)
        case 1: pages.swapAt(index - 1, index)
        default: pages.insert(pages[index], at: index)
        }
        // Give the manifest the correct size and entry count, so that only its page order is
        // invalid.
        var size = TreeProgress()
        for page in pages {
            let summary = try PageSummary(
                ManifestPage.records(inBlob: store.blobs.blob(page), codec: BlobCodec()))
            size.entryCount += summary.size.entryCount
            size.sizeBytes += summary.size.sizeBytes
        }
        let content = TreeManifest.content(
            pages: pages, sizeBytes: size.sizeBytes, entryCount: size.entryCount)
        let changed = try TreeManifest(content: content[...], digest: whole.tree.digest)
        #expect(
            failure { try changed.validate(from: store) }
                == failure { try changed.forEachEntry(from: store) { _ in } })
    }
}

package import Model

extension TreeManifest {
    /// The most bytes of file content compared between trees; further files count as different.
    package static let comparedSizeBytesMax: UInt64 = 16 << 20

    /// Finds this tree's files and links whose content is not at the same path in any of `trees`.
    ///
    /// A file counts as present if one of `trees` has it with more data appended.
    ///
    /// - Returns: The paths that none of `trees` has, and the paths whose content differs; both
    ///   sorted.
    package func files(
        missingFrom trees: [BlobDigest], where isWanted: (TreePath) -> Bool,
        sourceOf: (BlobDigest) throws -> any BlobSource
    ) throws -> (absent: [TreePath], different: [TreePath]) {
        var missing: [TreePath: TreeEntry] = [:]
        try forEachEntry(from: try sourceOf(tree.digest)) {
            if $0.kind != .folder, isWanted($0.path) { missing[$0.path] = $0 }
        }
        var present: Set<TreePath> = []
        var budget = Self.comparedSizeBytesMax
        for digest in trees where !missing.isEmpty {
            let source = try sourceOf(digest)
            let later = try TreeManifest(root: digest, from: source)
            var sizes: [TreePath: UInt64] = [:]
            try later.forEachEntry(from: source) { entry in
                guard let own = missing[entry.path] else { return }
                present.insert(entry.path)
                guard own.kind == entry.kind, own.linkTarget == entry.linkTarget else { return }
                if own == entry || own.sizeBytes == 0 { return missing[entry.path] = nil }
                guard own.sizeBytes <= entry.sizeBytes, entry.sizeBytes <= budget else { return }
                budget -= entry.sizeBytes
                sizes[entry.path] = own.sizeBytes
            }
            guard !sizes.isEmpty else { continue }
            let theirs = try later.hashes(ofStarts: sizes, from: source)
            for (path, hash) in try hashes(ofStarts: sizes, from: try sourceOf(tree.digest))
            where theirs[path] == hash {
                missing[path] = nil
            }
        }
        let paths = missing.keys.sorted()
        return (paths.filter { !present.contains($0) }, paths.filter(present.contains))
    }

    /// Hashes the first `sizes[path]` bytes of each given file.
    private func hashes(ofStarts sizes: [TreePath: UInt64], from source: any BlobSource) throws
        -> [TreePath: BlobDigest]
    {
        var hashes: [TreePath: BlobDigest] = [:]
        var (path, hasher, left) = (TreePath.root, BlobHasher(), 0)
        var reader = TreeReader(self, source: source)
        try reader.read(selecting: { sizes[$0.path] != nil }) { piece in
            switch piece {
            case .entry(let entry):
                (path, hasher, left) = (entry.path, BlobHasher(), Int(sizes[entry.path] ?? 0))
            case .content(let bytes, _):
                bytes.prefix(left).withUnsafeBytes { hasher.update($0) }
                left -= min(left, bytes.count)
                if left == 0 { hashes[path] = hasher.digest() }
            }
            return true
        }
        return hashes
    }
}

extension TreeManifest {
    /// The files that have some of their content in a blob.
    package func paths(in blob: BlobDigest, from source: some BlobSource) throws -> [TreePath] {
        var (paths, isInBlob): ([TreePath], _) = ([], false)
        try forEachEntry(from: source) {
            isInBlob = isInBlob || $0.blob == blob
        } entry: {
            if isInBlob { paths.append($0.path) }
            isInBlob = false
        }
        return paths
    }
}

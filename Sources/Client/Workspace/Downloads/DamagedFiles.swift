import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Finishes a merge that has failed because content is lost on all nodes, without those files.
enum DamagedFiles {
    /// The maximum number of lost blobs that a download skips; each one costs another pass over the
    /// tree.
    private static let blobCountMax = 100
    private static let namedCountMax = 10

    /// Merges the readable files; blocks the thread.
    ///
    /// - Throws: `ClientFailure` that names the lost files, once all others are written; `failure`
    ///   itself if it has another cause.
    static func mergeRest(
        of tree: BlobDigest, after failure: ServerError, from source: BlobDownloader,
        into destination: String, options: MergeOptions
    ) throws -> Never {
        var (options, failure, damaged) = (options, failure, Set<TreePath>())
        let scope = options.scope
        for _ in 0..<blobCountMax {
            guard let blob = source.takeLostBlob() else { break }
            let paths = try TreeManifest(root: tree, from: source).paths(in: blob, from: source)
                .filter { scope.subpath.contains($0) && !options.scope.isExcluded($0) }
            guard !paths.isEmpty else { break }
            damaged.formUnion(paths)
            options.scope.isExcluded = { [damaged] in damaged.contains($0) || scope.isExcluded($0) }
            do {
                try TreeUnpacker.merge(tree, from: source, into: destination, options: options)
            } catch let error as ServerError {
                failure = error
                continue
            }
            let names = damaged.sorted().prefix(namedCountMax).map(\.description)
            throw ClientFailure(
                "could not copy \(names.listed(of: damaged.count)): a node's disk has damaged the data, and "
                    + "no reachable node has a sound copy; the other files were copied")
        }
        throw failure
    }
}

import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Merges a tree, skipping files whose content is lost on all nodes.
///
/// If the disk fills up, the versions that are kept for `undo` make way.
enum DamagedFiles {
    /// The maximum number of lost blobs that a download skips; each one costs another pass over the
    /// tree.
    private static let blobCountMax = 100
    private static let namedCountMax = 10

    /// Merges the readable files; blocks the thread.
    ///
    /// - Throws: `ClientFailure` that names the lost files, once all others are written.
    static func merge(
        _ tree: BlobDigest, from source: BlobDownloader, into destination: String,
        options: MergeOptions
    ) throws {
        var options = options
        let isExcluded = options.isExcluded
        var damaged: Set<TreePath> = []
        for pass in 0... {
            do {
                try TreeUnpacker.merge(tree, from: source, into: destination, options: options)
                break
            } catch let error as FileTreeError where error.code == .noSpace {
                guard options.journal.makeRoom(in: destination) else { throw error }
            } catch let error as ServerError {
                guard pass < blobCountMax, let blob = source.takeLostBlob() else { throw error }
                let paths = try TreeManifest(root: tree, from: source).paths(in: blob, from: source)
                    .filter { options.subpath.contains($0) && !options.isExcluded($0) }
                guard !paths.isEmpty else { throw error }
                damaged.formUnion(paths)
                options.isExcluded = { [damaged] in damaged.contains($0) || isExcluded($0) }
            }
        }
        guard !damaged.isEmpty else { return }
        let names = damaged.sorted().prefix(namedCountMax).map(\.description)
        throw ClientFailure(
            "could not copy \(names.listed(of: damaged.count)): a node's disk has damaged the data, and "
                + "no reachable node has a sound copy; the other files were copied")
    }
}

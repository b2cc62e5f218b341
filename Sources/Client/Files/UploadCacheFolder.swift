import ControlAPI
import FileTrees
import Foundation
import Glibc
import Model

/// The folder of upload caches, with one file for each set of uploaded paths.
///
/// A cache only saves time, so every failure here means that there is none.
struct UploadCacheFolder {
    /// Beyond these limits the least recently written files are removed.
    static let fileCountMax = 256
    static let sizeBytesMax = 512 << 20

    private let path: String

    /// Creates the folder if it is missing.
    init?(_ environment: [String: String] = ProcessInfo.processInfo.environment) {
        let bases = [environment["XDG_CACHE_HOME"], environment["HOME"].map { "\($0)/.cache" }]
        guard let base = bases.compactMap({ $0 }).first(where: \.isAbsolutePath) else { return nil }
        path = "\(base)/magpie/uploads"
        for folder in [base, "\(base)/magpie", path] { mkdir(folder, 0o700) }
        guard access(path, W_OK) == 0 else { return nil }
    }

    /// The cache for these sources.
    func cache(for sources: [PackSource]) -> UploadCache {
        let key = sources.map {
            "\(LocalPath($0.path).resolved ?? $0.path)\0\($0.destination)\0\($0.usesIgnoreRules)\0"
        }
        return UploadCache(path: "\(path)/\(BlobDigest(hashing: Array(key.joined().utf8)).hex)")
    }

    /// Enforces the limits; the newest file always stays.
    func prune() {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        let files = names.compactMap { name -> (path: String, sizeBytes: Int, seconds: Int)? in
            var status = stat()
            guard lstat("\(path)/\(name)", &status) == 0 else { return nil }
            return ("\(path)/\(name)", status.st_size, status.st_mtim.tv_sec)
        }
        var sizeBytes = 0
        for (rank, file) in files.sorted(by: { $0.seconds > $1.seconds }).enumerated() {
            sizeBytes += file.sizeBytes
            let isOverLimit = rank >= Self.fileCountMax || sizeBytes > Self.sizeBytesMax
            if rank > 0, isOverLimit { unlink(file.path) }
        }
    }
}

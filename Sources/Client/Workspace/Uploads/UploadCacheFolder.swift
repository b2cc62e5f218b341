import Console
import ControlAPI
package import FileTrees
import Foundation
import Glibc
import Model
import OperatingSystem

/// The folder of the client's caches for uploads, downloads and installed folders.
///
/// The caches only save time and avoid needless copies of old files, so any error counts as a cache
/// miss.
package struct UploadCacheFolder {
    /// Beyond these limits, the least recently written caches and upload records are removed.
    static let fileCountMax = 256
    static let sizeBytesMax = 512 << 20
    private static let dataSizeBytesMax = 4 << 30

    private let path: String
    private let sentPath: String
    private let ledgerPath: String
    private let softwarePath: String
    private let dataPath: String

    /// Locates the folder of upload caches, and creates it if it is missing.
    package init?(_ environment: [String: String] = LocalUser.current.variables) {
        guard let base = LocalPath.base("XDG_CACHE_HOME", or: ".cache", environment) else {
            return nil
        }
        path = "\(base)/magpie/uploads"
        (sentPath, ledgerPath) = ("\(base)/magpie/sent", "\(base)/magpie/downloads")
        (softwarePath, dataPath) = ("\(base)/magpie/software", "\(base)/magpie/data")
        for folder in [base, "\(base)/magpie", path, sentPath, ledgerPath] { mkdir(folder, 0o700) }
        guard access(path, W_OK) == 0 else { return nil }
    }

    /// The cache for these sources.
    func cache(for sources: [PackSource]) -> UploadCache {
        // An extra --upload must not invalidate the cache of the whole project.
        let key = sources.first?.ignoreContext?.isProject == true ? [sources[0]] : sources
        return UploadCache(path: "\(path)/\(Self.name(for: key))")
    }

    /// The upload cache for a data set, including the progress of an interrupted upload.
    ///
    /// Data set caches are large, so they have limits of their own.
    func dataCache(for source: PackSource) -> UploadCache {
        mkdir(dataPath, 0o700)
        prune(dataPath, sizeBytesMax: Self.dataSizeBytesMax)
        return UploadCache(path: "\(dataPath)/\(Self.name(for: [source]))").resumed()
    }

    /// The cache for an installed folder; blocks while another client uses it.
    func softwareCache(for sources: [PackSource]) -> SoftwareCache? {
        mkdir(softwarePath, 0o700)
        defer { SoftwareCache.prune(in: softwarePath) }
        return SoftwareCache(at: "\(softwarePath)/\(Self.name(for: sources))")
    }

    /// Saves a copy of the upload cache right after a task's upload, to record which files the task
    /// received.
    func record(_ cache: UploadCache, for task: String) {
        if let record = record(of: task) { cache.freeze(as: record) }
    }

    /// Copies a task's upload record to its retry.
    func copyRecord(of task: String, for retry: String) {
        if let sent = record(of: task) { record(sent, for: retry) }
    }

    /// The upload and download records that are used to merge a task's files into local ones.
    package func origins(for task: String) -> FileOrigins {
        FileOrigins(upload: record(of: task), ledgerFolder: ledgerPath)
    }

    /// The records of the files that `data get` wrote; they are kept apart, since they are many.
    var dataOrigins: FileOrigins {
        let folder = "\(dataPath)-downloads"
        mkdir(folder, 0o700)
        return FileOrigins(ledgerFolder: folder)
    }

    /// Deletes the oldest cache files beyond the limits; the newest file always stays.
    func prune() {
        prune(path)
        prune(sentPath)
    }

    private static func name(for sources: [PackSource]) -> String {
        let key = sources.map {
            "\(LocalPath($0.path).resolved ?? $0.path)\0\($0.destination)\0\($0.usesIgnoreRules)\0"
        }
        return BlobDigest(hashing: Array(key.joined().utf8)).hex
    }

    private func record(of task: String) -> UploadCache? {
        TaskID(MemberID(task)?.array ?? task).map { UploadCache(path: "\(sentPath)/\($0)") }
    }

    private func prune(_ path: String, sizeBytesMax: Int = Self.sizeBytesMax) {
        let files = Files.names(in: path).compactMap { name in
            Files.status("\(path)/\(name)").map {
                (path: "\(path)/\(name)", sizeBytes: $0.st_size, seconds: $0.st_mtim.tv_sec)
            }
        }
        var sizeBytes = 0
        for (rank, file) in files.sorted(by: { $0.seconds > $1.seconds }).enumerated() {
            sizeBytes += file.sizeBytes
            let isOverLimit = rank >= Self.fileCountMax || sizeBytes > sizeBytesMax
            if rank > 0, isOverLimit { unlink(file.path) }
        }
    }
}

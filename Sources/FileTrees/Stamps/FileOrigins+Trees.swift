import Glibc

extension FileOrigins {
    /// Whether a local path has a file that was sent, and at most replaced and put back since.
    package func hasSentFile(at path: [UInt8]) -> Bool {
        Descriptor.workingDirectory.status(of: FileName(path), follows: true).map(wasSent) ?? false
    }

    /// The size of a file or folder in which all is as downloads have left it; otherwise `nil`.
    ///
    /// It is also `nil` without any file, or with more than `entryCountMax` entries.
    package func downloadedSizeBytes(at path: String, entryCountMax: Int) -> UInt64? {
        var walk = TreeWalk(Array(path.utf8), opensDirectories: false)
        var (sizeBytes, count) = (UInt64?.none, 0)
        while let step = walk.next() {
            count += 1
            guard count <= entryCountMax else { return nil }
            if step.status.isDirectory { continue }
            let status = FileStatus(step.status)
            guard step.status.isFile, wasDownloaded(status) else { return nil }
            sizeBytes = (sizeBytes ?? 0) + status.sizeBytes
        }
        return sizeBytes
    }
}

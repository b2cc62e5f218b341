import Model

/// Reads the results of an ended chunk's members out of its log.
struct ChunkResults {
    let paths: ContainerPaths

    /// The array members of an ended chunk that are not known to have succeeded; blocks the thread.
    ///
    /// It reads only the raw log, so it works without the blob store and after a restart.
    ///
    /// - Returns: `nil` when all succeeded, or the container did not run several members.
    func failedMembers() -> MemberBitmap? {
        guard Files.text(paths.exitFile) != "0", let log = endOfLog() else { return nil }
        let failed = log.ends.indices.filter { log.ends[$0]?.isSuccess != true }
        return failed.isEmpty ? nil : MemberBitmap(failed)
    }

    /// How many members of an ended chunk have failed for lack of memory; blocks the thread.
    func outOfMemoryCount() -> Int { endOfLog()?.ends.count { $0?.cause == .outOfMemory } ?? 0 }

    /// Parses the end of a container's log, if the container ran several array members.
    private func endOfLog() -> ChunkLog? {
        guard let count = paths.memberCount else { return nil }
        let reader = LogReader(directory: paths.log)
        var log = ChunkLog(memberCount: count)
        var cursor = reader.place(bytesBeforeEnd: Self.resultsSizeBytes)
        while true {
            let excerpt = reader.read(from: .at(cursor), isOver: true)
            _ = log.read(excerpt.entries)
            guard !excerpt.isEnd, excerpt.next > cursor else { break }
            cursor = excerpt.next
        }
        return log
    }

    /// How much of a log's end to read for all array members' results, even if the chunk was
    /// killed.
    ///
    /// `magpie-chunk` repeats its summary, under 40 KiB, at least once per 640 KiB of log.
    private static let resultsSizeBytes: UInt64 = 1 << 20
}

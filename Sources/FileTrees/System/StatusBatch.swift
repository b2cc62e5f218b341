import Dispatch
import Glibc

/// A batch of a folder's entry names, whose `stat` calls run on all cores.
///
/// On a cold disk or a network file system, a walk spends most of its time waiting for `stat`.
struct StatusBatch {
    private var names: [ArraySlice<UInt8>] = []
    /// Each name's `stat` result; empty if the batch is too small to read in parallel.
    private var statuses: [stat?] = []
    private var position = 0

    private static let countMax = 1_024
    /// How many names a thread passes to `stat` in one batch.
    private static let shareCount = 32

    init() {}

    init(from listing: inout FolderListing, in folder: Descriptor) {
        while names.count < Self.countMax, let name = listing.next() { names.append(name) }
        guard names.count >= 2 * Self.shareCount else { return }
        let (names, share) = (names, Self.shareCount)
        statuses = Array(repeating: nil, count: names.count)
        statuses.withUnsafeMutableBufferPointer { buffer in
            // Each thread writes only its own part.
            nonisolated(unsafe) let statuses = buffer
            DispatchQueue.concurrentPerform(iterations: (names.count + share - 1) / share) { part in
                for index in part * share..<min(names.count, (part + 1) * share) {
                    statuses[index] = folder.rawStatus(of: FileName(names[index]))
                }
            }
        }
    }

    /// The next name; if its status is `nil`, the caller must call `stat` and handle any error.
    mutating func next() -> (name: ArraySlice<UInt8>, status: stat?)? {
        guard position < names.count else { return nil }
        defer { position += 1 }
        return (names[position], statuses.isEmpty ? nil : statuses[position])
    }
}

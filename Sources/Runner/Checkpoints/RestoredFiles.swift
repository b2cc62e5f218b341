import FileTrees
import Glibc
import Model

/// The files that a rank other than 0 restored from rank 0's checkpoint.
///
/// Those that stay unchanged are left out of the restoring rank's outputs, where they would clash
/// with rank 0's outputs.
struct RestoredFiles {
    private let stamps: Set<[UInt8]>

    /// A delay longer than one tick of the file timestamp clock.
    private static let tickMicrosecondsMax: UInt32 = 11_000

    /// Reads the file metadata that `record` saved; `nil` if there is none.
    init?(in work: WorkFolder) {
        guard let bytes = Files.read(Self.file(in: work)) else { return nil }
        stamps = Set(bytes.split(separator: 0).map(Array.init))
    }

    /// Saves the metadata of every file in the just-restored folders.
    static func record(_ scope: CheckpointScope, in work: WorkFolder) throws {
        var bytes: [UInt8] = []
        var options = PackOptions()
        (options.selection, options.isUntrusted) = (scope.selection, true)
        options.filter = { path, status in
            if scope.contains(path) { bytes += stamp(path, status) + [0] }
            return .include
        }
        _ = try TreePacker.measure([PackSource(path: work.root)], options: options)
        try Files.write(bytes, to: file(in: work))
        usleep(tickMicrosecondsMax)
    }

    /// Excludes restored files that are unchanged.
    func decide(_ path: TreePath, _ status: FileStatus) -> PackDecision {
        stamps.contains(Self.stamp(path, status)) ? .descend : .include
    }

    private static func file(in work: WorkFolder) -> String { "\(work.directory)/restored" }

    private static func stamp(_ path: TreePath, _ status: FileStatus) -> [UInt8] {
        Array("\(status.changedNanoseconds) \(status.modifiedNanoseconds) ".utf8) + path.bytes
    }
}

import Foundation
import Glibc
import Testing

@testable import Runner

extension RunnerBench {
    /// Runs `body` on a temporary tmpfs with these mount options.
    static func onDisk(
        with options: String, _ body: (String) async throws -> Void
    ) async throws {
        let disk =
            FileManager.default.temporaryDirectory.path
            + "/magpie-disk-\(UInt32.random(in: 0 ... .max))"
        try Files.makeDirectory(disk)
        try #require(mount("tmpfs", disk, "tmpfs", 0, options) == 0)
        defer {
            umount2(disk, Int32(MNT_DETACH))
            rmdir(disk)
        }
        try await body(disk)
    }
}

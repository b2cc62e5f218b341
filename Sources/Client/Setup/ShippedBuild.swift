import Console
import ControlAPI
import Foundation
import Model
import OperatingSystem
import Synchronization

/// The folder of programs that `client cluster up` copies to hosts.
final class ShippedBuild: Sendable {
    let stamp: BuildStamp
    /// The build's total size.
    let sizeBytes: Int
    let architecture: Architecture
    let folder: String
    private let packed = Mutex<[[UInt8]]>([])

    /// Finds the portable build in `chosen`, a folder or an unpacked archive; by default, this
    /// client's own build.
    init(_ chosen: String?) throws {
        let own = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
            .deletingLastPathComponent()
        let folders = chosen.map { [$0, "\($0)/libexec/magpie"] }
        let found = (folders ?? [own.path]).compactMap { folder in
            (try? String(contentsOfFile: "\(folder)/BUILD", encoding: .utf8))
                .flatMap(BuildStamp.init(line:)).map { (folder, $0) }
        }
        guard let (folder, stamp) = found.first else {
            throw ClientFailure(
                chosen.map {
                    "--build \($0): no portable build; unpack the archive, and name its folder"
                }
                    ?? "this client is not part of a portable build, which hosts need. Use the client "
                    + "of the wheel or the archive (Scripts/package makes both), or name the "
                    + "unpacked archive with --build")
        }
        (self.folder, self.stamp) = (Files.realPath(folder), stamp)
        let head = Descriptor(path: "\(folder)/daemon")?.read(limit: Architecture.elfHeadSizeBytes)
        architecture = Architecture(elfHead: head ?? []) ?? .current
        sizeBytes = try FileManager.default.subpathsOfDirectory(atPath: folder).reduce(0) {
            $0 + Int(Files.size("\(folder)/\($1)") ?? 0)
        }
    }

    /// The build's folder as two tar archives, which are packed when first needed.
    ///
    /// The first contains the build's own zstd, which unpacks the second. Hosts may have only gzip,
    /// which is so slow that it would dominate the run time of `client cluster up`.
    ///
    /// `native` is a build whose zstd runs on this machine.
    func archives(packedWith native: ShippedBuild?) throws -> [[UInt8]] {
        try packed.withLock { packed in
            if packed.isEmpty {
                packed = try [
                    "./helpers/zstd ./lib*.so*",
                    // These options let zstd deduplicate code that client and daemon share.
                    "--sort=name -I 'zstd -T0 --long=27' "
                        + "--exclude=./helpers/zstd --exclude='./lib*.so*' .",
                ].map { try pack($0, native) }
            }
            return packed
        }
    }

    private func pack(_ arguments: String, _ native: ShippedBuild?) throws -> [UInt8] {
        let script = #"cd "$0" && tar --mode=a+rX,u+w,go-w -chf - "# + arguments
        let path = (native.map { "\($0.folder)/helpers:" } ?? "") + "/usr/bin:/bin"
        let tar = try ProgramResult(
            running: ["/bin/sh", "-c", script, folder], environment: ["PATH": path])
        guard tar.code == 0 else {
            throw ClientFailure("cannot pack \(folder): \(tar.errors.joined(separator: " "))")
        }
        return tar.output
    }
}

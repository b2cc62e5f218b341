import CShims
import Glibc
import Model

/// Limits on what tasks write to disk, by project quotas (ext4 and xfs, mounted with `prjquota`).
struct DiskQuota: Sendable {
    /// The directory of the writable layers.
    let directory: String
    /// Whether the daemon is root, which setting quotas requires.
    private let isRoot: Bool
    /// Whether the file system enforces project quotas.
    let isEnforced: Bool

    /// Magpie's first project ID; other tools count from 1.
    private static let firstProject: UInt32 = 0x4D00_0000
    /// How many project IDs Magpie uses.
    private static let projectCount: UInt32 = 1 << 24
    /// How many quota project IDs are tried to find a free one for a container's writable layer.
    private static let triesMax: UInt32 = 256

    init(directory: String, isRoot: Bool = true) {
        self.isRoot = isRoot
        self.directory = directory
        isEnforced = isRoot && magpie_project_limits(directory) == 1
    }

    /// Sets a disk quota on an empty directory, and reads it back to verify it.
    ///
    /// - Returns: The quota's project ID, for `lift`.
    func limit(_ layer: String, to bytes: UInt64, id: ContainerID) throws(RunnerError) -> UInt32 {
        guard isEnforced else {
            throw RunnerError(
                "this node cannot enforce disk limits: "
                    + (isRoot
                        ? "the file system of \(directory) has no project quotas; use ext4 or "
                            + "xfs mounted with prjquota"
                        : "the node is rootless, and only root can set quotas"))
        }
        let seed =
            UInt32(truncatingIfNeeded: id.task.value.low)
            &+ UInt32(
                truncatingIfNeeded: id.token.index)
        for step in 0..<DiskQuota.triesMax {
            let number = (seed &+ step) % DiskQuota.projectCount + DiskQuota.firstProject
            guard magpie_project_limit(directory, number) == 0 else { continue }
            guard magpie_limit_project(layer, number, bytes) == 0,
                magpie_project_limit(layer, number) == Int64(clamping: bytes / 512 * 512)
            else { throw Files.failure("set a disk quota on", layer) }
            return number
        }
        throw RunnerError("could not set a disk quota on \(layer): no project ID is free")
    }

    /// Sets a writable layer's disk quota; call this while the layer is empty, since the quota
    /// covers only files created afterwards.
    func limitLayer(_ spec: TaskSpec, _ paths: ContainerPaths) throws(ContainerFailure) {
        guard let bytes = spec.options.diskBytes, isEnforced || !spec.options.isBestEffort
        else { return }
        do {
            let project = try limit(paths.layer, to: bytes, id: paths.id)
            try Files.write(text: "\(project)", to: paths.projectFile)
        } catch {
            throw ContainerFailure("\(error)")
        }
    }

    /// The disk quota of a quota project ID, in bytes; 0 when it has no limit and no usage.
    func limit(of project: UInt32) -> Int64 { magpie_project_limit(directory, project) }

    /// Frees a project ID.
    func lift(_ project: UInt32) {
        _ = magpie_limit_project(directory, project, 0)
    }

    /// Frees a layer's project ID; call this before removing the layer, which stores the ID.
    func lift(of paths: ContainerPaths) {
        if let project: UInt32 = Files.number(paths.projectFile) { lift(project) }
    }
}

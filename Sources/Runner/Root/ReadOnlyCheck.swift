/// Verifies that a container's read-only mounts are read-only, before its program starts.
///
/// A runtime that does not know a mount option ignores it: crun before 1.4 leaves `rro` mounts
/// writable.
struct ReadOnlyCheck {
    private typealias Line = MountTable.Mount

    private let lines: [Line]

    /// The kernel file system types through which a task could lift its own limits.
    private static let kernelTypes: Set<String> = ["sysfs", "cgroup", "cgroup2"]

    /// Reads the content of `/proc/PID/mountinfo`.
    init(mountinfo: [UInt8]) { lines = MountTable(mountinfo: mountinfo).mounts }

    /// The first path that must be read-only and is not; `nil` when all is well.
    func violation(of mounts: [RootTree.Mount], isRootReadOnly: Bool) -> String? {
        let wanted = mounts.filter(\.isReadOnly).map(\.target) + [[]]
        if let missing = wanted.first(where: { target in !lines.contains { $0.point == target } }) {
            return Files.path(missing)
        }
        let writable = lines.filter { line in
            guard !line.isReadOnly else { return false }
            let above = mounts.filter { line.point.starts(with: $0.target) }
            guard let depth = above.map(\.target.count).max() else {
                return line.point.isEmpty
                    ? isRootReadOnly : ReadOnlyCheck.kernelTypes.contains(line.type)
            }
            return above.allSatisfy { $0.target.count < depth || $0.isReadOnly }
        }
        return writable.first { !isHidden($0) }.map { Files.path($0.point) }
    }

    /// Whether another mount hides the mount `line`, as a volume at `/dev/shm` hides the default
    /// tmpfs.
    private func isHidden(_ line: Line) -> Bool {
        if lines.contains(where: { $0.parent == line.id && $0.point == line.point }) { return true }
        // A mount is also hidden if a sibling mount covers it or one of its ancestors.
        let ancestors = sequence(first: line) { child in lines.first { $0.id == child.parent } }
        return ancestors.prefix(lines.count).contains { mount in
            lines.contains {
                $0.parent == mount.parent && $0.point.count < mount.point.count
                    && mount.point.starts(with: $0.point)
            }
        }
    }

}

/// The devices of one CDI kind, without stale entries from an earlier GPU partitioning.
///
/// A whole GPU and its MIG slices differ in name and in some device nodes. They are recognized as
/// the same hardware only by the GPU's device node, which they share.
struct CurrentDevices {
    typealias Entry = DeviceCatalog.Entry

    /// The devices that are not stale, in their original order.
    private(set) var entries: [Entry] = []
    /// One sentence for each device that was dropped.
    private(set) var problems: [String] = []

    /// Driver-wide device nodes, which specs may repeat in each device.
    private static let controlNodes =
        ["/dev/kfd", "/dev/dxg", "/dev/vfio/vfio"] + GPUDriver.controlNodes

    /// Drops the device entries that a newer entry supersedes.
    ///
    /// The entries in `all` must have their device nodes resolved, and those from later CDI folders
    /// must come first.
    init(_ all: [Entry]) {
        let sets = Set(all.map(\.nodes))
        // Only an entry for a single device may supersede another entry.
        let singles = all.filter { entry in
            sets.count { $0.isStrictSubset(of: entry.nodes) } < 2
        }
        var reported: Set<Set<String>> = []
        for entry in all {
            guard let newer = singles.first(where: { Self.replaces($0, entry) }) else {
                entries.append(entry)
                continue
            }
            guard reported.insert(entry.nodes).inserted else { continue }
            problems.append(
                "skipped the device \(entry.name) in \(entry.file): \(newer.name) in \(newer.file) "
                    + "is the same hardware; remove the outdated spec, or generate it again")
        }
    }

    /// Whether `newer` supersedes `older`, with which it shares a device node: `newer` comes from a
    /// later CDI folder, or is a MIG slice of `older`.
    private static func replaces(_ newer: Entry, _ older: Entry) -> Bool {
        let wins =
            newer.rank == older.rank ? isSlice(newer) && !isSlice(older) : newer.rank > older.rank
        guard wins, newer.nodes != older.nodes else { return false }
        return newer.nodes.intersection(older.nodes).contains {
            !controlNodes.contains(newer.paths[$0] ?? "")
        }
    }

    private static func isSlice(_ entry: Entry) -> Bool {
        entry.paths.values.contains { $0.hasPrefix("/dev/nvidia-caps/") }
    }
}

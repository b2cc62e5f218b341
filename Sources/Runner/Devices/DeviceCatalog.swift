import Model
import Glibc

/// The distinct devices in a machine's CDI specs.
///
/// Devices are told apart by their device nodes, because names are arbitrary. NVIDIA's spec lists
/// each GPU by index, by UUID and under `all`; AMD's repeats one control node in every device.
package struct DeviceCatalog: Sendable {
    /// A device that can be assigned to one task at a time.
    struct Entry: Sendable {
        /// The qualified name, such as `nvidia.com/gpu=0`.
        let name: String
        let file: String
        let spec: CDISpec
        let edits: CDISpec.Edits
        /// The `DeviceNode.identity` of each device node that belongs to this device.
        var nodes: Set<String>
        /// Maps each device node's `identity` to its path in a container.
        var paths: [String: String] = [:]
        /// The device nodes that no other device of this kind has.
        var exclusiveNodes: Set<String> = []
        /// The index of the entry's CDI folder; a later folder wins.
        let rank: Int
    }

    /// The devices, in the order of their specs.
    private(set) var entries: [Entry] = []
    /// A message for each skipped spec or device, with the reason.
    private(set) var problems: [String] = []
    /// The device classes of all specs, even specs without a usable device.
    private(set) var resources: Set<String> = []
    /// Whether a spec could not be read, so that devices may be missing.
    private(set) var hasUnreadableSpec = false
    /// Whether the GPUs were detected from their device nodes, because no CDI spec lists them.
    private(set) var isFromDriver = false
    /// File metadata for detecting changes to the CDI folders, specs, and host files in the specs.
    private var sources = FileStamps()

    /// Whether the CDI folders and spec files are unchanged since the catalog read them.
    package var isCurrent: Bool { sources.areCurrent }

    /// Where CDI specs usually are; the later folder wins.
    package static let defaultFolders = ["/etc/cdi", "/var/run/cdi"]

    /// Reads the CDI specs (`.json`, `.yaml` and `.yml` files) in `folders`.
    ///
    /// A missing folder is reported only if the operator specified the folders (`areNamed`).
    package init(folders: [String], areNamed: Bool = false, read: (_ path: String) throws -> String)
    {
        var named: [Entry] = []
        for (rank, folder) in folders.enumerated() {
            sources.add(folder + "/.")
            if areNamed, !Files.exists(folder) {
                problems.append("the CDI folder \(folder) does not exist; check --cdi-dir")
            }
            for file in specFiles(in: folder) {
                sources.add(Files.realPath(file))
                do {
                    // Check the file type first: reading a FIFO would block forever.
                    let mode = Files.status(Files.realPath(file))?.st_mode ?? S_IFREG
                    guard mode & S_IFMT == S_IFREG else { throw RunnerError("it is not a file") }
                    add(try CDISpec(text: try read(file)), file: file, rank: rank, to: &named)
                } catch {
                    hasUnreadableSpec = true
                    problems.append("skipped the CDI spec \(file): \(error)")
                }
            }
        }
        // Drop duplicates: Kubernetes components list the same GPUs under their own kinds.
        let kinds = Dictionary(grouping: named, by: \.spec.kind).sorted { $0.key < $1.key }
            .map { (name: $0.key, devices: distinct(among: $0.value)) }
            .sorted { ($1.devices.count, $0.name.count) < ($0.devices.count, $1.name.count) }
        for kind in kinds {
            let earlier = entries
            entries += kind.devices.filter { device in !earlier.contains(where: device.overlaps) }
        }
    }

    /// Removes unusable NVIDIA GPUs from the catalog.
    ///
    /// If `fillsIn` is set and no CDI spec lists GPUs, also adds the usable GPUs.
    package mutating func apply(_ roll: GPUCensus.Roll, fillsIn: Bool) {
        problems += roll.problems
        entries.removeAll { $0.minor.map { roll.usable[$0] == nil } ?? false }
        guard fillsIn, !resources.contains(ResourceCounts.gpu) else { return }
        guard !roll.isTegra else {
            return problems.append(
                "skipped the GPU: a Jetson needs a CDI spec; run: sudo nvidia-ctk cdi generate --mode=csv --output=/etc/cdi/nvidia.yaml"
            )
        }
        guard !GPUDriver.minors.isEmpty else { return }
        let cards = roll.usable.sorted { $0.value < $1.value }.map {
            (name: "\($0.value)", minor: $0.key)
        }
        problems += cards.filter { roll.sliced.contains($0.minor) }.map {
            "skipped GPU \($0.name): MIG needs a CDI spec; run: sudo nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml"
        }
        var named: [Entry] = []
        add(
            CDISpec(cards: cards.filter { !roll.sliced.contains($0.minor) }), file: "/dev", rank: 0,
            to: &named)
        entries += distinct(among: named)
        isFromDriver = true
    }

    private mutating func specFiles(in folder: String) -> [String] {
        if access(folder + "/.", R_OK) != 0, errno != ENOENT {
            problems.append("\(Files.failure("read the CDI folder", folder))")
            hasUnreadableSpec = true
        }
        return Files.names(in: folder).filter { name in
            !name.hasPrefix(".")
                && [".json", ".yaml", ".yml"].contains(where: name.lowercased().hasSuffix)
        }.map { "\(folder)/\($0)" }
    }

    private mutating func add(_ spec: CDISpec, file: String, rank: Int, to named: inout [Entry]) {
        resources.insert(spec.resource)
        let hostFiles = ([spec.edits] + spec.devices.map(\.edits)).flatMap { edits in
            edits.nodes.map(\.hostPath) + edits.mounts.map(\.source) + edits.hooks.map(\.call.path)
        }
        for path in Set(hostFiles) { sources.add(Files.realPath(path)) }
        if let first = spec.ignored.first {
            let others = spec.ignored.count > 1 ? " and \(spec.ignored.count - 1) more" : ""
            problems.append(
                "the CDI spec \(file) has \(first.debugDescription)\(others), which Magpie does "
                    + "not apply; check the spelling, and whether the device works without")
        }
        let new = spec.devices.map {
            Entry(
                name: "\(spec.kind)=\($0.name)", file: file, spec: spec, edits: $0.edits, nodes: [],
                rank: rank)
        }
        let names = Set(new.map(\.name))
        if let rival = named.first(where: { $0.rank == rank && names.contains($0.name) }) {
            problems.append(
                "the CDI specs \(rival.file) and \(file) both define \(rival.name), and the second "
                    + "is used; remove one of them")
        }
        named = named.filter { !names.contains($0.name) } + new
    }

    /// Reduces the entries of one kind to one per physical device.
    private mutating func distinct(among named: [Entry]) -> [Entry] {
        let hasSingleNames = named.contains { !$0.name.hasSuffix("=all") }
        let present = named.filter { !hasSingleNames || !$0.name.hasSuffix("=all") }
            .sorted { $0.rank > $1.rank }.compactMap { withNodes($0) }
        let current = CurrentDevices(present)
        problems += current.problems
        let usable = current.entries
        var smallest: [Entry] = []
        for entry in usable
        where !smallest.contains(where: { $0.nodes == entry.nodes })
            && !usable.contains(where: { $0.nodes.isStrictSubset(of: entry.nodes) })
        {
            smallest.append(entry)
        }
        let uses = Dictionary(smallest.flatMap(\.nodes).map { ($0, 1) }, uniquingKeysWith: +)
        for index in smallest.indices {
            smallest[index].exclusiveNodes = smallest[index].nodes.filter { uses[$0] == 1 }
        }
        problems += smallest.filter(\.exclusiveNodes.isEmpty).map {
            "skipped the device \($0.name) in \($0.file): other devices have all of its nodes"
        }
        return smallest.filter { !$0.exclusiveNodes.isEmpty }
    }

    /// Resolves an entry's device nodes; `nil` if it lists none, or one is missing on the host.
    private mutating func withNodes(_ entry: Entry) -> Entry? {
        do throws(RunnerError) {
            let shared = Set(try entry.spec.edits.nodes.map(DeviceNode.init).map(\.identity))
            var entry = entry
            for node in try entry.edits.nodes.map(DeviceNode.init) {
                entry.paths[node.identity] = node.description.path
            }
            let own = Set(entry.paths.keys)
            // Under WSL a GPU has no device node of its own, so use the device nodes that all
            // devices of the CDI spec share.
            let hasOneDevice = entry.spec.devices.allSatisfy { device in
                device.edits.nodes.allSatisfy { node in
                    entry.spec.edits.nodes.contains {
                        $0.hostPath == node.hostPath && $0.path == node.path
                    }
                }
            }
            entry.nodes = hasOneDevice ? shared : own.subtracting(shared)
            guard !entry.nodes.isEmpty else {
                throw RunnerError("it has no device nodes of its own")
            }
            return entry
        } catch {
            problems.append("skipped the device \(entry.name) in \(entry.file): \(error)")
            return nil
        }
    }
}

extension DeviceCatalog.Entry {
    /// The minor number of the NVIDIA card that this device is, or is a slice of.
    var minor: UInt64? { edits.nodes.lazy.compactMap { GPUDriver.minor(of: $0.hostPath) }.first }

    /// Whether a task given this device would also get access to `other`, or vice versa.
    func overlaps(_ other: Self) -> Bool {
        !exclusiveNodes.isDisjoint(with: other.nodes)
            || !nodes.isDisjoint(with: other.exclusiveNodes)
    }
}

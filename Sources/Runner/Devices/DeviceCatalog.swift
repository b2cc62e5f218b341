import Glibc

/// The distinct devices in a machine's CDI specs.
///
/// A spec names devices freely: NVIDIA's has each GPU by index, by UUID and under `all`, and AMD's
/// repeats a control node in each. So devices are told apart by their device nodes.
package struct DeviceCatalog: Sendable {
    /// A device that one task at a time may have.
    struct Entry: Sendable {
        /// The qualified name, such as `nvidia.com/gpu=0`.
        let name: String
        let file: String
        let spec: CDISpec
        let edits: CDISpec.Edits
        /// The identities of its own device nodes.
        var nodes: Set<String>
        /// Those that no other device of its kind has.
        var exclusiveNodes: Set<String> = []
        /// The place of its folder; a later one wins.
        let rank: Int
    }

    /// In the order of their specs.
    private(set) var entries: [Entry] = []
    /// What was skipped, and why.
    private(set) var problems: [String] = []
    /// The classes of all specs, also of those without a usable device.
    private(set) var resources: Set<String> = []
    /// Whether there may be devices of an unknown class.
    private(set) var hasUnreadableSpec = false

    /// Where CDI specs usually are; the later folder wins.
    package static let defaultFolders = ["/etc/cdi", "/var/run/cdi"]

    /// Reads the `.json`, `.yaml` and `.yml` files in some folders, which need not exist.
    package init(folders: [String], read: (_ path: String) throws -> String) {
        var named: [Entry] = []
        for (rank, folder) in folders.enumerated() {
            for file in specFiles(in: folder) {
                do {
                    add(try CDISpec(text: try read(file)), file: file, rank: rank, to: &named)
                } catch {
                    hasUnreadableSpec = true
                    problems.append("skipped the CDI spec \(file): \(error)")
                }
            }
        }
        // Kubernetes components repeat the same GPUs under kinds of their own.
        let kinds = Dictionary(grouping: named, by: \.spec.kind).sorted { $0.key < $1.key }
            .map { (name: $0.key, devices: distinct(among: $0.value)) }
            .sorted { ($1.devices.count, $0.name.count) < ($0.devices.count, $1.name.count) }
        for kind in kinds {
            let earlier = entries
            entries += kind.devices.filter { device in !earlier.contains(where: device.overlaps) }
        }
    }

    private mutating func specFiles(in folder: String) -> [String] {
        if access(folder + "/.", R_OK) != 0, errno != ENOENT {
            problems.append("\(Files.failure("read the CDI folder", folder))")
            hasUnreadableSpec = true
        }
        return Files.names(in: folder).filter { name in
            !name.hasPrefix(".")
                && [".json", ".yaml", ".yml"].contains(where: name.lowercased().hasSuffix)
        }.map { "\(folder)/\($0)" }.filter { path in
            // Reading a pipe would never end.
            var status = stat()
            return stat(path, &status) != 0 || status.st_mode & S_IFMT == S_IFREG
        }
    }

    private mutating func add(_ spec: CDISpec, file: String, rank: Int, to named: inout [Entry]) {
        resources.insert(spec.resource)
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

    /// One entry for each device among the names of one kind.
    private mutating func distinct(among named: [Entry]) -> [Entry] {
        let hasSingleNames = named.contains { !$0.name.hasSuffix("=all") }
        let usable = named.filter { !hasSingleNames || !$0.name.hasSuffix("=all") }
            .sorted { $0.rank > $1.rank }.compactMap { withNodes($0) }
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
        return smallest.filter { !$0.exclusiveNodes.isEmpty }
    }

    /// The entry with its device nodes; `nil` if it has none, or the host lacks one.
    private mutating func withNodes(_ entry: Entry) -> Entry? {
        do throws(RunnerError) {
            let shared = Set(try entry.spec.edits.nodes.map(DeviceNode.init).map(\.identity))
            let own = Set(try entry.edits.nodes.map(DeviceNode.init).map(\.identity))
            var entry = entry
            // Under WSL the only node is among the edits for all devices.
            let hasOneDevice = entry.spec.devices.allSatisfy { device in
                device.edits.nodes.allSatisfy { node in
                    entry.spec.edits.nodes.contains { $0.hostPath == node.hostPath }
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
    /// Whether a task with one of the two would have the other, too.
    func overlaps(_ other: Self) -> Bool {
        !exclusiveNodes.isDisjoint(with: other.nodes)
            || !nodes.isDisjoint(with: other.exclusiveNodes)
    }
}

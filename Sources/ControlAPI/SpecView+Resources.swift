package import Model

/// CPU, memory and processes in a submission.
extension SpecView {
    /// Reads the values that the user named, and records which were left open.
    func readResources(into spec: inout TaskSpec) throws(InvalidInput) {
        // A spec that was read from the API and then edited still lists the field: the edit counts.
        let listed = try UnnamedLimits(fields: unnamedLimits ?? [])
        let usual = Resources.defaultRequest
        var unnamed: UnnamedLimits = []
        if cpus == nil || listed.contains(.cpu) && cpus == Double(usual.cpuMillis) / 1_000 {
            unnamed.insert(.cpu)
        }
        if memory == nil || listed.contains(.memory) && memory == usual.memoryBytes {
            unnamed.insert(.memory)
        }
        if pids == nil || listed.contains(.pids) && pids == UnnamedLimits.pidsLimit {
            unnamed.insert(.pids)
        }
        spec.unnamedLimits = unnamed
        if let cpus, !unnamed.contains(.cpu) {
            guard cpus >= 0.001, cpus <= 4_096 else {
                throw InvalidInput(field: "cpus", "\(cpus) does not lie between 0.001 and 4096")
            }
            spec.resources.cpuMillis = UInt32((cpus * 1_000).rounded())
        }
        if let memory, !unnamed.contains(.memory) {
            guard memory >= 4 << 20 else {
                throw InvalidInput(field: "memory", "\(memory) bytes is less than 4M")
            }
            spec.resources.memoryBytes = memory
        }
        if let pids, !unnamed.contains(.pids) {
            guard pids >= 4, pids <= 4_194_304 else {
                throw InvalidInput(field: "pids", "\(pids) does not lie between 4 and 4194304")
            }
            spec.pidsMax = pids
        }
    }
}

extension UnnamedLimits {
    private static let table: [(field: String, limit: UnnamedLimits)] = [
        ("cpus", .cpu), ("memory", .memory), ("pids", .pids),
    ]

    /// The names of the API fields in the set; `nil` when it is empty.
    package var fields: [String]? {
        let fields = UnnamedLimits.table.filter { contains($0.limit) }.map(\.field)
        return fields.isEmpty ? nil : fields
    }

    fileprivate init(fields: [String]) throws(InvalidInput) {
        self = []
        for field in fields {
            guard let row = UnnamedLimits.table.first(where: { $0.field == field }) else {
                throw InvalidInput(field: "unnamed_limits", "\(field) is not cpus, memory or pids")
            }
            insert(row.limit)
        }
    }
}

package import Model

/// The resource, time and placement options that a retry overrides.
package struct RetryChanges: Hashable, Sendable {
    /// The overriding options; any that `fieldNames` does not list are ignored.
    package var view = SpecView(command: [])

    /// The accepted JSON keys, spelled as in a task's spec.
    package static let fieldNames = Set(options.map(\.key))

    static let options = TaskOption.all.filter { $0.scopes.contains(.retry) }

    package init() {}

    /// Validates the options, and sets them in a spec.
    package func apply(to spec: inout TaskSpec) throws(InvalidInput) {
        // A part and whole GPUs replace each other.
        if view.gpuMemory != nil { spec.gpuCount = 0 }
        if view.gpus != nil { spec.resources.gpuMebibytes = 0 }
        for option in Self.options { try option.read(view, &spec) }
        try view.checkCombinations(in: spec)
        try view.checkCounts(in: spec)
        if view.cpus != nil { spec.unnamedLimits.remove(.cpu) }
        if view.memory != nil { spec.unnamedLimits.remove(.memory) }
        if view.pids != nil { spec.unnamedLimits.remove(.pids) }
    }
}

extension RetryChanges: KnownFields {
    /// Decodes the options that the JSON object contains.
    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: JSONKey.self)
        for option in Self.options { try option.decode(fields, &view) }
    }

    /// Encodes the options that are set.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: JSONKey.self)
        for option in Self.options { try option.encode(view, &fields) }
    }
}

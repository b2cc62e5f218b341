package import Model

extension SpecView {
    /// Converts a spec for display, with its defaults filled in.
    ///
    /// `spec()` converts back, but loses the image's resolved digest. Converting back fails for a
    /// task with inputs, software or array entries, since the view hides their digests.
    package init(_ spec: TaskSpec) {
        self.init(command: spec.command)
        for option in TaskOption.all { option.show(spec, &self) }
    }

    /// Validates the view and converts it to a spec.
    ///
    /// - Throws: `InvalidInput` with the field and the values that it accepts.
    package func spec() throws(InvalidInput) -> TaskSpec {
        guard command.first?.isEmpty == false || command.isEmpty && image != nil else {
            throw InvalidInput(field: "command", "specify a program to run")
        }
        var spec = TaskSpec(command: command)
        let view = withoutDefaultLimits()
        for option in TaskOption.all { try option.read(view, &spec) }
        if patienceSeconds != nil, onPartition == nil { spec.onPartition = .pause }
        try checkRanks(in: spec)
        if spec.ranks != nil { spec.options.network = .host }
        try checkCombinations(in: spec)
        try checkCounts(in: spec)
        try checkGrid(in: spec)
        try checkData(in: spec)
        try checkCheckpoints(in: spec)
        if spec.checkpoint?.coversWork != false { spec.checkpointsOutputs = false }
        if spec.array != nil { try SpecView.checkArray(spec) }
        if spec.files == nil,
            spec.software != nil || spec.checkpoint != nil || !spec.data.isEmpty
                || spec.dependencies.contains(where: { $0.upload != nil })
        {
            spec.files = TaskFiles(inputs: nil)
        }
        spec.unnamedLimits = []
        if view.cpus == nil { spec.unnamedLimits.insert(.cpu) }
        if view.memory == nil { spec.unnamedLimits.insert(.memory) }
        if view.pids == nil { spec.unnamedLimits.insert(.pids) }
        if spec.options.hasInput { spec.restart = .never }
        return spec
    }

    /// Unsets the limits in `unnamedLimits` that still have their default value.
    ///
    /// A listed limit with another value was edited by the user, and is kept.
    private func withoutDefaultLimits() -> SpecView {
        let listed = unnamedLimits ?? []
        let defaults = Resources.defaultRequest
        var view = self
        if listed.contains("cpus"), cpus == Double(defaults.cpuMillis) / 1_000 { view.cpus = nil }
        if listed.contains("memory"), memory == defaults.memoryBytes { view.memory = nil }
        if listed.contains("pids"), pids == UnnamedLimits.pidsLimit { view.pids = nil }
        return view
    }

    /// Checks the rules that involve more than one option.
    func checkCombinations(in spec: TaskSpec) throws(InvalidInput) {
        if spec.patience != nil, spec.onPartition != .pause {
            throw InvalidInput(
                field: "patience_seconds",
                "only a task that pauses has a patience; omit it, or use --on-partition pause")
        }
        if image != nil, rootfs != nil {
            throw InvalidInput(field: "image", "use either an image or a rootfs, not both")
        }
        if container.entrypoint != nil, image == nil {
            throw InvalidInput(
                field: "entrypoint", "requires an image; without one, specify the command instead")
        }
        if spec.software != nil, files?.program != nil {
            throw InvalidInput(
                field: "software",
                "cannot be combined with files.program, which may run without /work; omit that")
        }
        if spec.options.hasUserNamespace, spec.options.network == .host {
            throw InvalidInput(
                field: "userns",
                "a private user namespace cannot be combined with the host network; omit one of them"
            )
        }
        if spec.isPreemptible, spec.options.hasInput {
            throw InvalidInput(
                field: "preemptible",
                "a task that reads standard input cannot run again after a preemption; omit one of "
                    + "them")
        }
        if spec.isPreemptible, spec.restart == .never {
            throw InvalidInput(
                field: "preemptible",
                "a preempted task must be able to run again; use another restart policy than never")
        }
        if spec.options.hasInput, ![nil, "never"].contains(restart) {
            throw InvalidInput(
                field: "stdin",
                "a task that reads standard input cannot be restarted; omit the restart policy, or "
                    + "use never")
        }
    }

    private static func checkArray(_ spec: TaskSpec) throws(InvalidInput) {
        if spec.options.hasInput {
            throw InvalidInput(
                field: "stdin",
                "the members of an array cannot read standard input; give them entries or files")
        }
        if spec.options.terminal != nil {
            throw InvalidInput(
                field: "terminal", "the members of an array cannot have a terminal; omit it")
        }
        if spec.restart == .always {
            throw InvalidInput(
                field: "restart",
                "an array whose members always restart never ends; use on-failure[:N]")
        }
    }
}

extension SpecView: Codable {
    private static let commandKey = JSONKey("command")

    /// Decodes the command and the options that the JSON object contains.
    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: JSONKey.self)
        self.init(command: try fields.decode([String].self, forKey: SpecView.commandKey))
        for option in TaskOption.all { try option.decode(fields, &self) }
    }

    /// Encodes the command and the options that are set.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: JSONKey.self)
        try fields.encode(command, forKey: SpecView.commandKey)
        for option in TaskOption.all { try option.encode(self, &fields) }
    }

    /// All JSON keys.
    package static let fieldNames = Set([commandKey.stringValue] + TaskOption.all.map(\.key))
}

extension UnnamedLimits {
    /// The JSON key of each limit.
    static let names: [(name: String, value: UnnamedLimits)] = [
        ("cpus", .cpu), ("memory", .memory), ("pids", .pids),
    ]

    /// The JSON keys of the limits in the set; `nil` when it is empty.
    package var fields: [String]? {
        let fields = UnnamedLimits.names.filter { contains($0.value) }.map(\.name)
        return fields.isEmpty ? nil : fields
    }
}

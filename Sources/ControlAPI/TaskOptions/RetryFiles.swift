package import Model

/// What a retry is sent anew, in place of the files of the task that it repeats.
package struct RetryFiles: Hashable, Sendable {
    /// The new values; an empty command stands for the task's own, and any field that `fieldNames`
    /// does not list is ignored.
    package var view: SpecView

    /// The accepted JSON keys, spelled as in a task's spec.
    package static let fieldNames: Set<String> = [
        "command", "environment", "files", "software", "home_paths", "local_commit",
        "local_changes", "local_programs",
    ]

    static let options = TaskOption.all.filter { fieldNames.contains($0.key) }
    private static let commandKey = JSONKey("command")

    package init(_ view: SpecView = SpecView(command: [])) { self.view = view }

    /// Validates the values, and sets them in a spec.
    ///
    /// `files` replaces all that describes the old upload. Variables are replaced one by one, since
    /// no client can read the others.
    package func apply(to spec: inout TaskSpec) throws(InvalidInput) {
        var new = TaskSpec(command: view.command)
        for option in Self.options { try option.read(view, &new) }
        if !new.command.isEmpty { spec.command = new.command }
        let names = Set(new.environment.map { $0.keyAndValue?.key })
        spec.environment.removeAll { names.contains($0.keyAndValue?.key) }
        spec.localVariables.removeAll { names.contains($0.keyAndValue?.key) }
        spec.environment += new.environment
        guard new.files != nil else {
            guard new.software == nil, new.homePaths.isEmpty, new.localCommit == nil,
                !new.hasLocalChanges
            else {
                throw InvalidInput(
                    field: "current", "without files, it takes only command and environment")
            }
            return
        }
        guard spec.files != nil else {
            throw InvalidInput(
                field: "current", "the task has no files to replace; submit a new task")
        }
        (spec.files, spec.software, spec.homePaths) = (new.files, new.software, new.homePaths)
        (spec.localCommit, spec.hasLocalChanges) = (new.localCommit, new.hasLocalChanges)
        (spec.dataHolders, spec.programArchitecture) = ([], new.programArchitecture)
        try view.checkCombinations(in: spec)
        try view.checkData(in: spec)
    }
}

extension RetryFiles: KnownFields {
    package static var parts: [String: any KnownFields.Type] {
        SpecView.parts.filter { fieldNames.contains($0.key) }
    }

    /// Decodes the values that the JSON object contains.
    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: JSONKey.self)
        view = SpecView(
            command: try fields.decodeIfPresent([String].self, forKey: Self.commandKey) ?? [])
        for option in Self.options { try option.decode(fields, &view) }
    }

    /// Encodes the values that are set.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: JSONKey.self)
        try fields.encodeIfPresent(view.command.nonEmpty, forKey: Self.commandKey)
        for option in Self.options { try option.encode(view, &fields) }
    }
}

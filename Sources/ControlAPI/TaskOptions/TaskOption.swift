import Model

/// One option of a task, described once for the HTTP API and the command line.
///
/// It defines the JSON encoding of `SpecView`, the keys that a request may have, validation and
/// conversion to and from `TaskSpec`, the OpenAPI schema, the flag and help of `client run`, the
/// command line that `client status` prints, and where else the option applies.
package struct TaskOption: Sendable {
    /// All options, in the order in which `client status` prints them.
    package static let all =
        SpecView.options + SpecView.rankOptions + SpecView.queueOptions + SpecView.checkpointOptions
        + SpecView.dataOptions + SpecView.localFolderOptions + SpecView.memberOptions
        + SpecView.architectureOptions + ContainerView.options

    /// A property of `SpecView`, which is `nil` when the option is absent.
    package typealias Field<JSON> = any WritableKeyPath<SpecView, JSON?> & Sendable

    /// How an option is spelled on the command line.
    package struct Flag: Sendable {
        /// The long name, without dashes.
        package let name: String
        /// The one-letter name, if there is one.
        package let short: Character?
        /// What the help calls the value; `nil` for a switch.
        package let valueName: String?

        init(_ name: String, short: Character? = nil, value valueName: String? = nil) {
            (self.name, self.short, self.valueName) = (name, short, valueName)
        }

        /// The flag as printed: its short form (`-i`) if it has one and takes no value, else
        /// `--name`.
        var word: String {
            if valueName == nil, let short { "-\(short)" } else { "--\(name)" }
        }
    }

    /// The JSON key.
    package let key: String
    /// The flag of `client run`; `nil` for an option that only the API has.
    package let flag: Flag?
    /// The text for `client run --help`.
    package let help: String
    /// Sets the option from its flag's values, which are empty for a Boolean flag.
    package fileprivate(set) var parse:
        @Sendable ([String], inout SpecView) throws(InvalidInput) -> Void
    /// The command-line arguments that reproduce the option's value in a view.
    package let arguments: @Sendable (SpecView) -> [String]

    /// Whether the flag can be repeated, so that its values add to a project's.
    package let isList: Bool
    /// Where the option can be given.
    package internal(set) var scopes: Scopes
    /// The keys of the other options whose defaults it outranks.
    package internal(set) var replaces: [String] = []
    /// Whether a user must confirm it in a `magpie.toml`, which may have come with a clone.
    package internal(set) var reachesOutside = false
    /// Copies the option's value from one view to another.
    package let copy: @Sendable (SpecView, inout SpecView) -> Void

    private let field: any PartialKeyPath<SpecView> & Sendable
    private let schemaMembers: [String]
    private let requestMembers: [String]
    private let apiHelp: String

    let decode: @Sendable (KeyedDecodingContainer<JSONKey>, inout SpecView) throws -> Void
    let encode: @Sendable (SpecView, inout KeyedEncodingContainer<JSONKey>) throws -> Void
    /// Validates the view's value, if it has one, and stores it in a spec.
    let read: @Sendable (SpecView, inout TaskSpec) throws(InvalidInput) -> Void
    /// Copies a spec's value to a view.
    let show: @Sendable (TaskSpec, inout SpecView) -> Void

    /// Describes an option.
    ///
    /// - Parameters:
    ///   - key: The JSON key.
    ///   - flag: The flag of `client run`.
    ///   - field: Where `SpecView` holds the value.
    ///   - property: Where `TaskSpec` holds the value.
    ///   - type: How the value is spelled, validated and converted.
    ///   - help: What the option does, for both `--help` and the OpenAPI document.
    ///   - apiHelp: Replaces `help` in the OpenAPI document, where the API works differently.
    init<JSON, Value>(
        _ key: String, _ flag: Flag?, view field: Field<JSON>,
        spec property: any WritableKeyPath<TaskSpec, Value> & Sendable,
        type: OptionType<JSON, Value>, help: String, apiHelp: String? = nil
    ) {
        (self.key, self.flag, self.field) = (key, flag, field)
        self.help = help + type.flagNote
        (isList, scopes) = (type.isList, flag == nil ? [] : [.project, .schedule, .executor])
        copy = { $1[keyPath: field] = $0[keyPath: field] }
        self.apiHelp = (apiHelp ?? help) + type.apiNote
        (schemaMembers, requestMembers) = (type.schema, type.requestSchema)
        parse = { (values, view) throws(InvalidInput) in
            view[keyPath: field] = try type.parse(values)
        }
        arguments = { view in
            guard let flag, let value = view[keyPath: field] else { return [] }
            return type.format(value).flatMap { [flag.word] + $0 }
        }
        decode = { $1[keyPath: field] = try $0.decodeIfPresent(JSON.self, forKey: JSONKey(key)) }
        encode = { try $1.encodeIfPresent($0[keyPath: field], forKey: JSONKey(key)) }
        read = { (view, spec) throws(InvalidInput) in
            guard let value = view[keyPath: field] else { return }
            do throws(InvalidInput) {
                spec[keyPath: property] = try type.read(value)
            } catch {
                // Name the option in the error, unless it already names one of the option's
                // subfields.
                throw error.field?.hasPrefix("\(key).") == true
                    ? error : InvalidInput(field: key, error.cause)
            }
        }
        show = { $1[keyPath: field] = type.show($0[keyPath: property]) }
    }

    /// Describes an option whose property in `TaskSpec` is optional.
    init<JSON, Value>(
        _ key: String, _ flag: Flag?, view field: Field<JSON>,
        spec property: any WritableKeyPath<TaskSpec, Value?> & Sendable,
        type: OptionType<JSON, Value>, help: String, apiHelp: String? = nil
    ) {
        let optional: OptionType<JSON, Value?> = type.converted(
            read: { $0 }, show: { $0 })
        self.init(
            key, flag, view: field, spec: property, type: optional, help: help, apiHelp: apiHelp)
    }

    /// The option for a property of `SpecView`; traps if there is none.
    package static func of(_ field: PartialKeyPath<SpecView>) -> TaskOption {
        guard let option = all.first(where: { $0.field == field }) else {
            preconditionFailure("\(field) has no row in TaskOption.all")
        }
        return option
    }

    /// Validates values of the flag by themselves.
    package func check(_ values: [String]) throws(InvalidInput) {
        var (view, spec) = (SpecView(command: []), TaskSpec(command: []))
        try parse(values, &view)
        try read(view, &spec)
    }

    /// The option's entry in the `properties` of a JSON schema.
    var schemaProperty: String { property(schemaMembers) }

    /// The option's entry in a request schema's `properties`; it allows `null`, meaning absent.
    var requestProperty: String {
        property([#""anyOf": [{\#(requestMembers.joined(separator: ", "))}, {"type": "null"}]"#])
    }

    private func property(_ schema: [String]) -> String {
        let members = schema + [#""description": \#(apiHelp.jsonLiteral)"#]
        return #""\#(key)": {\#(members.joined(separator: ", "))}"#
    }
}

extension TaskOption {
    /// Extends the flag to take `MODEL:COUNT`, turning the model into a constraint.
    var takingGPUModel: TaskOption {
        var option = self
        option.parse = { [parse] (values, view) throws(InvalidInput) in
            let parts = values[0].fields(separatedBy: ":").drop { $0 == "gpu" }
            if parts.count == 1, let model = parts.first, model.first?.isLetter == true,
                model.contains(where: \.isNumber), !model.contains("=")
            {
                throw InvalidInput("add a count, as in \(model):1")
            }
            guard parts.count == 2, let model = parts.first, !model.isEmpty else {
                return try parse(values, &view)
            }
            try parse(parts.suffix(1), &view)
            view.constraints =
                (view.constraints ?? []) + [GPULabel.prefix + model.filter { !$0.isWhitespace }]
        }
        return option
    }
}

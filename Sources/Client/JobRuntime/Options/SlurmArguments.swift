import Console
import ControlAPI

/// An option of one of Slurm's commands, and what Magpie does about it.
package struct SlurmOption: Sendable {
    enum Value: Sendable { case none, required, optional }

    /// What Magpie does about an option.
    package enum Support: Equatable, Sendable {
        case honoured
        /// The option applies only to jobs; for a step, `srun` warns and uses the job's value.
        case honouredForJobs
        /// The option does not change the result, so it is ignored with a warning.
        case harmless
        /// The option is refused with this text, since ignoring it would change the result.
        case refused(String)
    }

    /// The option's long name, without dashes.
    package let name: String
    let letter: Character?
    let value: Value
    /// Whether the option works, is ignored or is refused.
    package let support: Support

    /// The option as shown in help.
    package var synopsis: String {
        (letter.map { "-\($0), " } ?? "    ") + "--\(name)"
            + (value == .required ? "=VALUE" : value == .optional ? "[=VALUE]" : "")
    }

    /// Parses option definitions like `time,t=`: the long name, an optional short letter, and `=`
    /// for a required value or `?` for an optional one.
    package static func list(_ text: String, _ support: Support = .honoured) -> [SlurmOption] {
        text.split(whereSeparator: \.isWhitespace).map { word in
            let value: Value = word.last == "=" ? .required : word.last == "?" ? .optional : .none
            let names = word.dropLast(value == .none ? 0 : 1).split(separator: ",")
            return SlurmOption(
                name: String(names[0]), letter: names.dropFirst().first?.first, value: value,
                support: support)
        }
    }
}

/// A command line, parsed as by `getopt_long`; a repeated option's last value wins.
package struct SlurmArguments: Sendable {
    private var settings: [(option: SlurmOption, value: String)] = []
    /// The positional arguments.
    package private(set) var operands: [String] = []

    /// Parses the command-line `words` against the known `options`.
    ///
    /// - Throws: `ClientFailure` that names an option that is unknown, refused or incomplete.
    package init(_ words: [String], _ options: [SlurmOption], endAtOperand: Bool = false) throws {
        var rest = words[...]
        while let word = rest.popFirst(), word != "--" {
            if word.hasPrefix("--") {
                try read(long: String(word.dropFirst(2)), options, &rest)
            } else if word.hasPrefix("-"), word != "-" {
                try read(letters: word.dropFirst(), options, &rest)
            } else {
                operands.append(word)
                if endAtOperand { break }
            }
        }
        operands += rest
    }

    /// These arguments, with `defaults` for the options that they don't set.
    package func overriding(_ defaults: SlurmArguments) -> SlurmArguments {
        var merged = self
        merged.settings = defaults.settings + settings
        return merged
    }

    /// An option's last value, which is empty for a switch.
    package subscript(name: String) -> String? { last(of: name)?.value }

    /// Whether an option is given.
    package func has(_ name: String) -> Bool { self[name] != nil }

    /// Whichever of these mutually exclusive options was given last, with its value.
    package func last(of names: String...) -> (name: String, value: String)? {
        settings.last { names.contains($0.option.name) }.map { ($0.option.name, $0.value) }
    }

    /// The items of all the comma-separated values of these options.
    package func list(_ names: String...) -> [String] {
        settings.filter { names.contains($0.option.name) }
            .flatMap { $0.value.fields(separatedBy: ",") }.filter { !$0.isEmpty }
    }

    /// The chosen options, as command-line words.
    package func words(where isChosen: (SlurmOption) -> Bool) -> [String] {
        settings.filter { isChosen($0.option) }.map { option, value in
            "--\(option.name)" + (option.value == .none ? "" : "=\(value)")
        }
    }

    /// Lists the given options of this `support` level, as in `--qos, --tmp`; `nil` if none.
    package func names(with support: SlurmOption.Support) -> String? {
        let names = Set(settings.filter { $0.option.support == support }.map(\.option.name))
        return names.isEmpty ? nil : names.sorted().map { "--\($0)" }.joined(separator: ", ")
    }

    /// The warning about all ignored options.
    var warning: String? {
        names(with: .harmless).map { "ignored, since Magpie has no such setting: \($0)" }
    }

    /// Prints the warning about ignored options, if any.
    package func warn(as tool: SlurmTool) {
        if let warning { Output.error("\(tool.rawValue): warning: \(warning)") }
    }

    /// Throws if there are positional arguments.
    package func expectNoOperands() throws {
        guard let word = operands.first else { return }
        throw ClientFailure(slurmUsage: "Unrecognized option: \(word)")
    }

    private mutating func read(
        long word: String, _ options: [SlurmOption], _ rest: inout ArraySlice<String>
    ) throws {
        let name = word.keyAndValue?.key ?? word
        let exact = options.filter { $0.name == name }
        let matches = exact.isEmpty ? options.filter { $0.name.hasPrefix(name) } : exact
        guard let option = matches.first else {
            throw ClientFailure(
                slurmUsage: "unrecognized option '--\(name)'; --help lists those that Magpie has")
        }
        guard matches.count == 1 else {
            let names = matches.map { "--\($0.name)" }.joined(separator: ", ")
            throw ClientFailure(slurmUsage: "option '--\(name)' is ambiguous: \(names)")
        }
        guard option.value != .none || word.keyAndValue == nil else {
            throw ClientFailure(slurmUsage: "option '--\(option.name)' doesn't allow an argument")
        }
        try add(option, word.keyAndValue?.value, &rest)
    }

    private mutating func read(
        letters: Substring, _ options: [SlurmOption], _ rest: inout ArraySlice<String>
    ) throws {
        var letters = letters
        while let letter = letters.popFirst() {
            guard let option = options.first(where: { $0.letter == letter }) else {
                throw ClientFailure(
                    slurmUsage: "invalid option -- '\(letter)'; --help lists those that Magpie has")
            }
            guard option.value == .none else {
                return try add(option, letters.isEmpty ? nil : String(letters), &rest)
            }
            try add(option, nil, &rest)
        }
    }

    private mutating func add(
        _ option: SlurmOption, _ attached: String?, _ rest: inout ArraySlice<String>
    ) throws {
        if case .refused(let advice) = option.support {
            throw ClientFailure("--\(option.name) is not supported: \(advice)")
        }
        guard let value = attached ?? (option.value == .required ? rest.popFirst() : "") else {
            throw ClientFailure(slurmUsage: "option '--\(option.name)' requires an argument")
        }
        settings.append((option, value))
    }
}

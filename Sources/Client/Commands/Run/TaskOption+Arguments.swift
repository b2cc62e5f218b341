import ArgumentParser
import Console
import ControlAPI
import Submission

// ArgumentParser needs a stored property for each flag. These initializers take the flag's names
// and help from its row in `TaskOption.all`. `SpecView.set` uses the same row to convert the flag's
// value.

extension Option<String?> {
    /// Declares a task option with one value; `.unconditional` parsing allows a negative number.
    init(for field: PartialKeyPath<SpecView>, parsing: SingleValueParsingStrategy = .next) {
        let option = TaskOption.of(field)
        self.init(name: option.names, parsing: parsing, help: option.argumentHelp)
    }
}

extension Option<[String]> {
    /// Declares a task option that can be repeated.
    init(for field: PartialKeyPath<SpecView>) {
        let option = TaskOption.of(field)
        self.init(wrappedValue: [], name: option.names, help: option.argumentHelp)
    }
}

extension Flag<Bool> {
    /// Declares a task option that is a switch.
    init(for field: PartialKeyPath<SpecView>) {
        let option = TaskOption.of(field)
        self.init(wrappedValue: false, name: option.names, help: option.argumentHelp)
    }
}

extension TaskOption {
    fileprivate var names: NameSpecification {
        guard let flag else { preconditionFailure("the task option \(key) has no flag") }
        return flag.short.map { [.customShort($0), .customLong(flag.name)] }
            ?? .customLong(flag.name)
    }

    fileprivate var argumentHelp: ArgumentHelp { ArgumentHelp(help, valueName: flag?.valueName) }
}

extension SpecView {
    /// Sets an option from its value on the command line, if it was given.
    mutating func set(_ field: PartialKeyPath<SpecView>, from value: String?) throws {
        if let value { try parse([value], as: .of(field)) }
    }

    /// Sets a repeatable option from its values on the command line, if any were given.
    mutating func set(_ field: PartialKeyPath<SpecView>, from values: [String]) throws {
        if !values.isEmpty { try parse(values, as: .of(field)) }
    }

    /// Sets a Boolean task option if its flag was given.
    mutating func set(_ field: PartialKeyPath<SpecView>, from isOn: Bool) throws {
        if isOn { try parse([], as: .of(field)) }
    }

    private mutating func parse(_ values: [String], as option: TaskOption) throws {
        do {
            try option.parse(values, &self)
        } catch {
            throw ClientFailure(run: "\(RunRequest.option(of: option.key)): \(error.cause)")
        }
    }
}

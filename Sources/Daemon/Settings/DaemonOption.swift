import ArgumentParser
import ControlAPI
import NodeIO

/// The values that were written for options, by option name; a switch has the value `true`.
typealias OptionTexts = [String: [String]]

/// How an option of the daemon is written.
///
/// The name `log-max` is the flag `--log-max`, the variable `MAGPIE_LOG_MAX` and the key `log-max`
/// in a configuration file.
struct DaemonFlag: Sendable {
    enum Form {
        /// A Boolean option: a bare flag on the command line, and `true` or `false` in a variable
        /// or file.
        case toggle
        /// The option takes one value; if it is repeated, the last wins.
        case single
        /// The option may be repeated; in an environment variable, commas separate the values.
        case repeatable
    }

    let name: String
    let form: Form
    let help: String
    var valueName: String?
    var completion: CompletionKind?

    /// Reads a switch's value; `nil` if it is neither true nor false.
    static func isOn(_ text: String) -> Bool? {
        switch text.lowercased() {
        case "true", "1", "yes": true
        case "false", "0", "no": false
        default: nil
        }
    }
}

/// Why a value is invalid; the message is prefixed with the option and value.
struct BadValue: Error {
    let cause: String

    init(_ cause: String) { self.cause = cause }
}

/// One option of the daemon: how it is written, its default, and how its value is read and checked.
struct DaemonOption<Value>: DescribedOption {
    let flag: DaemonFlag
    /// Returns the value, or throws a `StartFailure` that names the option.
    let read: @Sendable (OptionTexts) throws -> Value

    /// An option with one value; `parse` throws `BadValue`, `InvalidInput` or `StartFailure`.
    init(
        _ name: String, value valueName: String, completion: CompletionKind? = nil,
        default usual: @autoclosure @escaping @Sendable () throws -> Value, help: String,
        parse: @escaping @Sendable (String) throws -> Value
    ) {
        flag = DaemonFlag(
            name: name, form: .single, help: help, valueName: valueName, completion: completion)
        read = { try $0[name]?.last.map { try Self.parse($0, of: name, with: parse) } ?? usual() }
    }

    /// An option with any text as its value, and no default.
    init(_ name: String, value: String, completion: CompletionKind? = nil, help: String)
    where Value == String? {
        self.init(name, value: value, completion: completion, default: nil, help: help) { $0 }
    }

    /// An option that may be given several times.
    init<Element: Sendable>(
        repeatable name: String, value valueName: String, completion: CompletionKind? = nil,
        default usual: [Element] = [], help: String,
        parse: @escaping @Sendable (String) throws -> Element
    ) where Value == [Element] {
        flag = DaemonFlag(
            name: name, form: .repeatable, help: help, valueName: valueName, completion: completion)
        read = { try $0[name]?.map { try Self.parse($0, of: name, with: parse) } ?? usual }
    }

    /// A switch, which is off by default.
    init(toggle name: String, help: String) where Value == Bool {
        flag = DaemonFlag(name: name, form: .toggle, help: help)
        read = { texts in
            guard let text = texts[name]?.last else { return false }
            guard let isOn = DaemonFlag.isOn(text) else {
                throw StartFailure("--\(name) \(text): expected true or false")
            }
            return isOn
        }
    }

    private static func parse<Parsed>(
        _ text: String, of name: String, with parse: (String) throws -> Parsed
    ) throws -> Parsed {
        do {
            return try parse(text)
        } catch let error as BadValue {
            throw StartFailure("--\(name) \(text): \(error.cause)")
        } catch let error as InvalidInput {
            throw StartFailure("--\(name): \(error.description)")
        }
    }
}

/// A `DaemonOption` of any type.
protocol DescribedOption: Sendable {
    var flag: DaemonFlag { get }
}

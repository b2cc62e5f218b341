import Console
import OperatingSystem

/// A process's environment; a value need not be text.
package struct Variables: Equatable, Sendable {
    var values: [String: [UInt8]] = [:]

    /// This process's initial environment.
    package static let own = Variables(
        block: (try? Descriptor(reading: "/proc/self/environ"))?.read(upTo: .max) ?? [])

    /// Parses NUL-terminated `NAME=VALUE` entries.
    init(block: some Collection<UInt8>) {
        for setting in Array(block).split(separator: 0) {
            guard let mark = setting.firstIndex(of: UInt8(ascii: "=")) else { continue }
            values[String(decoding: setting[..<mark], as: UTF8.self)] = Array(
                setting[(mark + 1)...])
        }
    }

    var settings: [[UInt8]] { values.map { Array("\($0.key)=".utf8) + $0.value } }
    var block: [UInt8] { settings.flatMap { $0 + [0] } }

    /// A variable's value as text.
    package subscript(name: String) -> String? {
        get { values[name].map { String(decoding: $0, as: UTF8.self) } }
        set { values[name] = newValue.map { Array($0.utf8) } }
    }

    /// The ID under which the task is listed: its array's, or else its own.
    package var listedTask: String? { self["MAGPIE_ARRAY_ID"] ?? self["MAGPIE_TASK_ID"] }

    /// A variable's value, if it is a count.
    package func number(_ name: String) -> Int? { self[name].flatMap { UInt32($0) }.map(Int.init) }

    /// Sets `SLURM_<name>` to `value` for each of `names`.
    package mutating func setSlurm(_ names: String..., to value: some CustomStringConvertible) {
        for name in names { self["SLURM_\(name)"] = value.description }
    }
}

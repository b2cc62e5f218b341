import Console
import ControlAPI
import Model
import OperatingSystem

/// The `ulimit` values that `sbatch` passes on to its job, and `srun` to its tasks.
package struct SoftLimits: Equatable, Sendable, CustomStringConvertible {
    private(set) var values: [Ulimit.Kind: UInt64] = [:]

    private static let kinds: [Ulimit.Kind] = [
        .as, .core, .cpu, .data, .fsize, .memlock, .nofile, .nproc, .rss, .stack,
    ]

    /// The limits that are lowered to the node's hard limit without a warning, since their defaults
    /// vary by machine.
    private static let sized: [Ulimit.Kind] = [.core, .memlock, .nofile, .nproc]

    /// Reads this process's values of the limits that `--propagate` names.
    package init(propagating list: String?) throws {
        let names = (list ?? "").lowercased().split(separator: ",")
        let kinds = try (names.isEmpty ? ["all"] : names).flatMap { name in
            let found = Self.kinds.filter { $0.name == name || name == "all" }
            guard found.isEmpty, name != "none" else { return found }
            throw ClientFailure(
                slurmUsage: "--propagate: \(name) is no limit; use ALL, NONE, or some of "
                    + Self.kinds.map { $0.name.uppercased() }.joined(separator: ","))
        }
        for kind in kinds { values[kind] = kind.own.soft }
    }

    /// Parses limits in the format that `description` produces.
    init(_ text: String) {
        for (name, value) in text.fields(separatedBy: ",").compactMap(\.keyAndValue) {
            if let kind = Ulimit.Kind(name: name) { values[kind] = UInt64(value) }
        }
    }

    /// The limits, encoded for an environment variable.
    package var description: String {
        values.map { "\($0.key.name)=\($0.value)" }.sorted().joined(separator: ",")
    }

    /// A warning for each limit that is above this node's hard limit.
    var warnings: [String] {
        values.filter { !Self.sized.contains($0.key) && $0.value > $0.key.own.hard }.map {
            "the limit \($0.key.name) is \($0.key.own.hard), the highest that this node allows; "
                + "--propagate chooses the limits that are passed on"
        }.sorted()
    }

    /// Raises the open-file limit to its maximum, since each task or step needs descriptors.
    static func raiseOpenFiles() { SoftLimits("nofile=\(UInt64.max)").apply() }

    func apply() {
        for (kind, value) in values { kind.own.soft = min(value, kind.own.hard) }
    }
}

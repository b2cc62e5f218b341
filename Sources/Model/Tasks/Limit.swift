/// A quantity that an admin can limit per submitter; the raw values are stored and sent to peers.
package enum LimitKind: UInt8, CaseIterable, Sendable {
    /// The GPUs that running tasks reserve.
    case gpus = 1
    /// The CPU that a submitter's running tasks reserve, in thousandths of a core.
    case cpus = 2
    /// The bytes of memory that running tasks reserve.
    case memory = 3
    /// The number of a submitter's unfinished tasks.
    case tasks = 4
    /// The longest time limit that a task may have, in seconds.
    case timeout = 5
    /// The time limit of a task that has none of its own, in seconds.
    case defaultTimeout = 6

    /// The kinds against which a submitter's tasks are counted.
    package static let counted: [LimitKind] = [.gpus, .cpus, .memory, .tasks]

    /// Whether the kind limits a task's time.
    package var isTime: Bool { self == .timeout || self == .defaultTimeout }

    /// The kind's name in the API, and on the command line with `-` for `_`.
    package var name: String {
        switch self {
        case .gpus: "gpus"
        case .cpus: "cpus"
        case .memory: "memory"
        case .tasks: "tasks"
        case .timeout: "timeout"
        case .defaultTimeout: "default_timeout"
        }
    }

    /// The amount of this kind in `resources`; 0 if the kind is no resource.
    ///
    /// Parts of GPUs are rounded up together.
    package func amount(in resources: Resources) -> UInt64 {
        switch self {
        case .gpus: max(UInt64(resources.gpuAmount.rounded(.up)), resources.usesGPU ? 1 : 0)
        case .cpus: UInt64(resources.cpuMillis)
        case .memory: resources.memoryBytes
        case .tasks, .timeout, .defaultTimeout: 0
        }
    }

    /// Formats an amount as a command-line value, such as `0.5` or `128G`; sizes are rounded.
    package func number(_ amount: UInt64) -> String {
        func decimal(thousandths: UInt64) -> String {
            var digits = "\(1_000 + thousandths % 1_000)".dropFirst()
            while digits.last == "0" { digits.removeLast() }
            return "\(thousandths / 1_000)" + (digits.isEmpty ? "" : ".\(digits)")
        }
        switch self {
        case .gpus, .tasks: return "\(amount)"
        case .cpus: return decimal(thousandths: amount)
        case .timeout, .defaultTimeout: return Duration.seconds(Int64(clamping: amount)).shortText
        case .memory:
            let units: [(name: String, bytes: UInt64)] = [
                ("T", 1 << 40), ("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10),
            ]
            guard let unit = units.first(where: { amount >= $0.bytes }) else { return "\(amount)" }
            let hundredths = (Double(amount) / Double(unit.bytes) * 100).rounded()
            return decimal(thousandths: UInt64(hundredths) * 10) + unit.name
        }
    }

    /// An amount in words, such as `2 GPUs`.
    package func text(_ amount: UInt64) -> String {
        let number = number(amount)
        let plural = number == "1" ? "" : "s"
        return switch self {
        case .gpus: "\(number) GPU\(plural)"
        case .cpus: "\(number) core\(plural)"
        case .memory: "\(number) of memory"
        case .tasks: "\(number) unfinished task\(plural)"
        case .timeout, .defaultTimeout: number
        }
    }
}

/// An admin's setting for one limit.
package enum LimitSetting: Hashable, Sendable {
    /// Not set: the default applies.
    case unset
    /// The submitter has no limit, even if a default limit is set.
    case unlimited
    /// An upper bound, in the unit of the limit's `LimitKind`.
    case atMost(UInt64)
}

/// An admin's change of some limits; the others stay as they are.
package struct LimitChange: Hashable, Sendable {
    /// The submitter whose limits change; `nil` to change the default limits.
    package var submitter: String?
    /// The new setting for each kind of limit that changes.
    package var settings: [LimitKind: LimitSetting]

    package init(submitter: String?, _ settings: [LimitKind: LimitSetting]) {
        self.submitter = submitter
        self.settings = settings
    }
}

package import Model

/// An amount of each limitable resource.
package struct LimitAmounts: KnownFields, Hashable {
    /// GPUs.
    package var gpus: UInt64?
    /// Cores.
    package var cpus: Double?
    /// Bytes of memory.
    package var memory: UInt64?
    /// Unfinished tasks.
    package var tasks: UInt64?
    /// The longest time limit of a task, in seconds.
    package var timeout: UInt64?
    /// The time limit of a task that has none of its own, in seconds.
    package var defaultTimeout: UInt64?

    private enum CodingKeys: String, CodingKey {
        case gpus, cpus, memory, tasks, timeout
        case defaultTimeout = "default_timeout"
    }

    package static var fieldNames: Set<String> { Set(LimitKind.allCases.map(\.name)) }

    /// The largest limit of GPUs or tasks.
    private static let countMax: UInt64 = 1_000_000_000
    /// The largest limit of cores.
    private static let coresMax = 1_000_000.0
    /// The smallest memory limit; a lower value probably lacks its unit.
    private static let memoryBytesMin: UInt64 = 4 << 20

    /// Converts from raw amounts, where CPUs are in millicores.
    package init(_ amounts: [LimitKind: UInt64] = [:]) {
        (gpus, memory, tasks) = (amounts[.gpus], amounts[.memory], amounts[.tasks])
        cpus = amounts[.cpus].map { Double($0) / 1_000 }
        (timeout, defaultTimeout) = (amounts[.timeout], amounts[.defaultTimeout])
    }

    /// One raw amount; CPUs are in millicores.
    package subscript(kind: LimitKind) -> UInt64? {
        switch kind {
        case .gpus: gpus
        case .cpus: cpus.flatMap { UInt64(exactly: ($0 * 1_000).rounded()) }
        case .memory: memory
        case .tasks: tasks
        case .timeout: timeout
        case .defaultTimeout: defaultTimeout
        }
    }

    /// Throws unless each amount can be a limit.
    func checkAsLimits() throws(InvalidInput) {
        for kind in [LimitKind.gpus, .tasks] where self[kind] ?? 0 > Self.countMax {
            throw InvalidInput("the limit of \(kind.name) is too large; use 0 to \(Self.countMax)")
        }
        let times = 1...UInt64(TaskUpdate.timeLimitMax.components.seconds)
        for kind in [LimitKind.timeout, .defaultTimeout] where !times.contains(self[kind] ?? 1) {
            throw InvalidInput(
                "the \(kind.name) is out of range; use 1s to \(TaskUpdate.timeLimitMax.shortText), "
                    + "or 'unlimited'")
        }
        if let cpus, cpus != 0, !(0.001...Self.coresMax).contains(cpus) {
            throw InvalidInput(
                "the limit of cpus is out of range; use 0, or 0.001 to \(Int(Self.coresMax))")
        }
        if let memory, memory != 0, memory < Self.memoryBytesMin {
            throw InvalidInput(
                "the limit of memory is \(memory) bytes, less than any task needs; give a unit, as "
                    + "in 128G")
        }
    }
}

/// The body of `POST /v1/limits/change`; omitted limits are unchanged.
package struct LimitRequest: KnownFields, Hashable {
    /// Whose limits change.
    package var submitter: String?
    /// Whether the request changes the default limits instead of one submitter's.
    package var isDefault: Bool?
    /// The new limits.
    package var limits: LimitAmounts?
    /// The limit kinds to make unlimited, overriding the default.
    package var unlimited: [String]?
    /// The limit kinds to reset to the default.
    package var unset: [String]?

    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }
    package static var parts: [String: any KnownFields.Type] { ["limits": LimitAmounts.self] }

    /// Makes an empty request for a submitter's limits, or for the defaults if `nil`.
    package init(submitter: String?) {
        self.submitter = submitter
        isDefault = submitter == nil ? true : nil
    }

    /// Validates and converts the request.
    package func change() throws(InvalidInput) -> LimitChange {
        guard (submitter == nil) == (isDefault == true) else {
            throw InvalidInput("give either a submitter or \"default\": true")
        }
        try limits?.checkAsLimits()
        var settings: [LimitKind: LimitSetting] = [:]
        for kind in LimitKind.allCases { settings[kind] = limits?[kind].map { .atMost($0) } }
        for (names, setting) in [(unlimited, LimitSetting.unlimited), (unset, .unset)] {
            for name in names ?? [] {
                guard let kind = LimitKind.allCases.first(where: { $0.name == name }) else {
                    throw InvalidInput(
                        "there is no limit \(name); use gpus, cpus, memory, tasks, timeout or default_timeout"
                    )
                }
                guard settings.updateValue(setting, forKey: kind) == nil else {
                    throw InvalidInput("the limit of \(name) is named twice; name it once")
                }
            }
        }
        return LimitChange(submitter: submitter, settings)
    }

    private enum CodingKeys: String, CodingKey, CaseIterable {
        case submitter, limits, unlimited, unset
        case isDefault = "default"
    }
}

/// One submitter's limits, and what counts against them.
package struct SubmitterLimitsView: Codable, Hashable, Sendable {
    /// The submitter; absent for tasks that record none.
    package var submitter: String?
    /// The limits in effect, whether the submitter's own or the defaults; absent where unlimited.
    package var limits: LimitAmounts
    /// The kinds of limit that are set for this submitter, overriding the defaults.
    package var own: [String]
    /// The submitter's current usage; parts of GPUs are rounded up together.
    package var used: LimitAmounts
    /// The GPUs in use, with parts as fractions of their cards; absent without parts.
    package var usedGPUs: Double?

    private enum CodingKeys: String, CodingKey {
        case submitter, limits, own, used
        case usedGPUs = "used_gpus"
    }

    package init(submitter: String?, limits: LimitAmounts, own: [String], used: LimitAmounts) {
        self.submitter = submitter
        self.limits = limits
        self.own = own
        self.used = used
    }
}

/// The cluster's limits, as one node knows them.
package struct LimitsView: Codable, Hashable, Sendable {
    /// The limits of submitters that have none of their own.
    package var defaults: LimitAmounts
    /// The submitters with own limits or unfinished tasks; empty if no limit is set.
    package var submitters: [SubmitterLimitsView]
    /// What the admin should know about a change.
    package var warnings: [String]?

    package init(defaults: LimitAmounts, submitters: [SubmitterLimitsView]) {
        self.defaults = defaults
        self.submitters = submitters
    }

    private enum CodingKeys: String, CodingKey {
        case submitters, warnings
        case defaults = "default"
    }
}

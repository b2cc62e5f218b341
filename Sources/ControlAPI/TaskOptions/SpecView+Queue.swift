import Model

/// The options for a task's queue position and start conditions.
extension SpecView {
    static let queueOptions: [TaskOption] = [
        TaskOption(
            "gpus", .init("gpus", value: "count"), view: \.gpus, spec: \.gpuCount,
            type: .gpuCount,
            help:
                "Give the task this many GPUs of its node, for its sole use; a100:2 also names their model.",
            apiHelp: "Give the task this many GPUs of its node, for its sole use."
        ).takingGPUModel,
        TaskOption(
            "resources", .init("resource", value: "name=count"),
            view: \.resources, spec: \.otherCounts, type: .resourceCounts,
            help: "Reserve a resource that nodes offer with 'daemon start --resource': "
                + "NAME=COUNT."),
        TaskOption(
            "priority", .init("priority", value: "number"),
            view: \.priority, spec: \.priority, type: .priority,
            help: "Start before queued tasks with a lower priority: -1000 to 1000 (default: 0). "
                + "Only admins may go above 0."),
        TaskOption(
            "preemptible", .init("preemptible"), view: \.preemptible, spec: \.isPreemptible,
            type: .flag,
            help: "Allow the task to be stopped for one with a higher priority or a smaller share. "
                + "It gets its stop signal and grace period, and is queued again without using "
                + "an attempt."),
        TaskOption(
            "not_before", .init("at", value: "time"),
            view: \.notBefore, spec: \.notBefore, type: .startTime,
            help: "Start no earlier than this: a local time such as 22:00 or 2027-01-31T22:00, "
                + "or a delay such as +90m.",
            apiHelp: "Start no earlier than this time, given as RFC 3339."),
    ]
}

extension OptionType<Int32, Int32> {
    fileprivate static let priority: Self = {
        let range = TaskSpec.priorities
        let advice = "use \(range.lowerBound) to \(range.upperBound)"
        return Self(
            schema: [#""type": "integer""#],
            parse: { (values) throws(InvalidInput) in
                guard let priority = Int32(values[0]) else {
                    throw InvalidInput("\(values[0]) is not a whole number; \(advice)")
                }
                return priority
            }, format: { [["\($0)"]] }, read: { $0 }, show: { $0 == 0 ? nil : $0 }
        )
        .requiring({ range.contains($0) }, else: { "\($0) is out of range; \(advice)" })
        .documenting("minimum", Int(range.lowerBound))
        .documenting("maximum", Int(range.upperBound))
    }()
}

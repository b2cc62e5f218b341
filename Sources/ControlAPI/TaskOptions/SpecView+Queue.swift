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
        ).retriable.replacing("gpu_memory").takingGPUModel,
        TaskOption(
            "gpu_memory", .init("gpu-memory", value: "size"),
            view: \.gpuMemory, spec: \.resources.gpuMebibytes, type: .gpuPart,
            help: "Give the task this much of one GPU's memory, and share the card with other such "
                + "tasks."
        ).retriable.replacing("gpus"),
        TaskOption(
            "resources", .init("resource", value: "name=count"),
            view: \.resources, spec: \.otherCounts, type: .resourceCounts,
            help: "Reserve a resource that nodes offer with 'daemon start --resource': "
                + "NAME=COUNT."
        ).retriable,
        TaskOption(
            "priority", .init("priority", value: "number"),
            view: \.priority, spec: \.priority, type: .priority,
            help: "Start before queued tasks with a lower priority: -1000 to 1000 (default: 0). "
                + "Only admins and node admins may go above 0."
        ).retriable,
        TaskOption(
            "preemptible", .init("preemptible"), view: \.preemptible, spec: \.isPreemptible,
            type: .flag,
            help: "Allow the task to be stopped for one with a higher priority or a smaller share. "
                + "It gets its stop signal and grace period, and is queued again without using "
                + "an attempt."
        ).only([.commands, .retry]),
        TaskOption(
            "not_before", .init("at", value: "time"),
            view: \.notBefore, spec: \.notBefore, type: .startTime,
            help: "Start no earlier than this: a local time such as 22:00 or 2027-01-31T22:00, "
                + "or a delay such as +90m.",
            apiHelp: "Start no earlier than this time, given as RFC 3339."
        ).only(.retry),
        TaskOption(
            "first", .init("first"), view: \.first, spec: \.isFirst, type: .flag,
            help: "Go ahead of the submitter's other tasks, and of nobody else's."
        ).only([]),
        TaskOption(
            "hold", .init("hold"), view: \.hold, spec: \.isHeld, type: .flag,
            help: "Wait until released with 'client update --release'.",
            apiHelp: "Wait until released through /v1/tasks/{id}/update."
        ).only([]),
        TaskOption(
            "notify", .init("notify", value: "events"), view: \.notify, spec: \.notify,
            type: .events,
            help: "Send a message for these events, separated by commas: "
                + "\(NotifyEvents.names.map(\.key).joined(separator: ", ")), all or none (default: "
                + "a detached task's failure, its end after a minute, a lost node, and time-90)."
        ).only(.commands),
    ]
}

extension TaskSpec {
    /// Whether the task goes first; the accepting node fills in the time.
    fileprivate var isFirst: Bool {
        get { firstSince != nil }
        set { firstSince = newValue ? WallTime(milliseconds: 0) : nil }
    }
}

extension OptionType<String, NotifyEvents> {
    private static let groups: KeyValuePairs<String, NotifyEvents> = [
        "none": [], "all": [.start, .end, .fail, .requeue, .time90],
    ]

    fileprivate static let events = parsed(
        { (text) throws(InvalidInput) in
            var events: NotifyEvents = []
            let known = Array(NotifyEvents.names) + Array(groups)
            for word in text.fields(separatedBy: ",") {
                guard let event = known.first(where: { $0.key == word.lowercased() }) else {
                    throw InvalidInput(
                        "'\(word)' is no event; use \(known.map(\.key).joined(separator: ", "))")
                }
                events.formUnion(event.value)
            }
            return events
        },
        show: { events in
            guard events != .attached else { return nil }
            let names = NotifyEvents.names.filter { events.contains($0.value) }.map(\.key)
            return names.isEmpty ? "none" : names.joined(separator: ",")
        })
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

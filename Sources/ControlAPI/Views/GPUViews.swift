package import Model

/// One task's part of a GPU.
package struct GPUPartView: Codable, Hashable, Sendable {
    /// The task or array member.
    package var task: String
    /// Whose task that is.
    package var submitter: String?
    /// What the task has asked for, in bytes.
    package var memory: UInt64
    /// What it uses, in bytes; absent if the driver does not say.
    package var used: UInt64?

    package init(_ part: GPUReading.Part, task: String, submitter: String?) {
        (self.task, self.submitter) = (task, submitter)
        (memory, used) = (UInt64(part.mebibytes) << 20, part.usedMebibytes.map { UInt64($0) << 20 })
    }

    /// Whether the task uses more than it has asked for.
    package var isExceeded: Bool { used ?? 0 > memory }
}

/// One GPU of a node; values that its driver does not report are absent.
package struct GPUView: Codable, Hashable, Sendable {
    /// The GPU's name, such as `0`.
    package var name: String
    /// The model, such as `A100`.
    package var model: String?
    /// Total and used memory, in bytes.
    package var memory, used: UInt64?
    /// Compute utilization, from 0 to 100.
    package var percent: UInt64?
    /// The task or array member using the GPU; of several, the first.
    package var task: String?
    /// A description of the GPU's compute processes that belong to no task.
    package var outside: String?
    /// Whether outside processes make the GPU unavailable to whole-card tasks.
    package var busy: Bool
    /// Whose task that is.
    package var submitter: String?
    /// For how long the task has left the GPU idle; absent below a minute.
    package var idleSeconds: UInt64?
    /// The tasks that share the GPU.
    package var parts: [GPUPartView]?

    enum CodingKeys: String, CodingKey {
        case name, model, memory, used, percent, task, outside, busy, submitter, parts
        case idleSeconds = "idle_seconds"
    }

    /// The GPU as a task sees it: with a part, `used` is the task's own; `nil` if it has neither.
    package func seen(by id: String) -> GPUView? {
        guard let parts else { return task == id ? self : nil }
        guard let own = parts.first(where: { $0.task == id }) else { return nil }
        var view = self
        (view.task, view.submitter, view.used) = (id, own.submitter, own.used)
        return view
    }

    /// Says for how long the GPU has been idle, as in `idle for 2h5m`.
    package var idleText: String? {
        idleSeconds.map { "idle for \(Duration.seconds(Int64(clamping: $0 - $0 % 60)).shortText)" }
    }

    package init(_ reading: GPUReading, task: String?, submitter: String? = nil) {
        (self.submitter, idleSeconds) = (
            submitter, reading.idleSeconds < 60 ? nil : reading.idleSeconds
        )
        (name, model) = (reading.device.shortName, reading.model.isEmpty ? nil : reading.model)
        (memory, used, percent) = (reading.memoryBytes, reading.usedBytes, reading.percent)
        (self.task, outside, busy) = (
            task, reading.outsiders.isEmpty ? nil : reading.outsiders, reading.isBusy
        )
    }
}

/// The GPUs of a task's newest attempt; any measurements appear when it ends.
package struct GPUUsageView: Codable, Hashable, Sendable {
    /// The GPUs' names on the node.
    package var names: [String]
    /// Mean utilization, from 0 to 100.
    package var meanPercent: UInt64?
    /// Peak memory use of all the GPUs together, or of the task's part, in bytes.
    package var memoryPeak: UInt64?
    /// The GPU's memory in bytes, if it is only one and takes parts.
    package var cardMemory: UInt64?

    enum CodingKeys: String, CodingKey {
        case names
        case meanPercent = "mean_percent"
        case memoryPeak = "memory_peak"
        case cardMemory = "card_memory"
    }

    package init(_ usage: GPUUsage) {
        (names, meanPercent, memoryPeak) = (
            usage.names, usage.meanPercent, usage.peakMebibytes.map { $0 << 20 }
        )
        cardMemory = usage.cardMebibytes.map { UInt64($0) << 20 }
    }

    /// The GPUs' names for display, such as `GPU 0` or `GPUs 0,1`.
    package var text: String { "GPU\(names.count == 1 ? "" : "s") \(names.joined(separator: ","))" }
}

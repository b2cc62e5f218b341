package import Model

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
    /// The task or array member using the GPU.
    package var task: String?
    /// A description of the GPU's compute processes that belong to no task.
    package var outside: String?
    /// Whether outside processes make the GPU unavailable to tasks.
    package var busy: Bool
    /// Whose task that is.
    package var submitter: String?
    /// For how long the task has left the GPU idle; absent below a minute.
    package var idleSeconds: UInt64?

    enum CodingKeys: String, CodingKey {
        case name, model, memory, used, percent, task, outside, busy, submitter
        case idleSeconds = "idle_seconds"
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
    /// Peak memory use of all the GPUs together, in bytes.
    package var memoryPeak: UInt64?

    enum CodingKeys: String, CodingKey {
        case names
        case meanPercent = "mean_percent"
        case memoryPeak = "memory_peak"
    }

    package init(_ usage: GPUUsage) {
        (names, meanPercent, memoryPeak) = (
            usage.names, usage.meanPercent, usage.peakMebibytes.map { $0 << 20 }
        )
    }

    /// The GPUs' names for display, such as `GPU 0` or `GPUs 0,1`.
    package var text: String { "GPU\(names.count == 1 ? "" : "s") \(names.joined(separator: ","))" }
}

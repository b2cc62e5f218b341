import Model

/// Sums up the readings of one attempt's GPUs, and notices parts that are exceeded.
struct GPUMeter: Sendable {
    /// The usage for the attempt's row; `nil` without GPUs.
    private(set) var usage: GPUUsage?
    private var percentSum: UInt64 = 0
    private var count: UInt64 = 0
    /// The use from which the task is warned again that it exceeds its part, in MiB.
    private var nextWarning: UInt64 = 0
    private var hasHeardOfNeighbour = false

    /// Starts without readings; `card` is the memory of a GPU that takes parts, in MiB.
    init(_ devices: [Device] = [], card: UInt32? = nil) {
        let names = devices.filter { $0.resource == ResourceCounts.gpu }.map(\.shortName)
        usage = names.isEmpty ? nil : GPUUsage(names: names)
        usage?.cardMebibytes = names.count == 1 ? card : nil
    }

    /// Adds one reading for each of the attempt's GPUs; returns warnings for its task.
    mutating func add(_ readings: [GPUReading], of task: TaskID) -> [String] {
        if let parts = readings.first?.parts, let own = parts.first(where: { $0.task == task }) {
            return add(own, among: parts)
        }
        for percent in readings.compactMap(\.percent) {
            (percentSum, count) = (percentSum + min(percent, 100), count + 1)
            usage?.meanPercent = (percentSum + count / 2) / count
        }
        let used = readings.compactMap(\.usedBytes)
        if !used.isEmpty { raisePeak(to: used.reduce(0) { $0 + $1 >> 20 }) }
        return []
    }

    private mutating func add(_ own: GPUReading.Part, among parts: [GPUReading.Part]) -> [String] {
        let used = own.usedMebibytes.map { UInt64($0) }
        if let used { raisePeak(to: used) }
        var warnings: [String] = []
        if own.isExceeded, let used, used > nextWarning {
            nextWarning = used * 5 / 4
            warnings.append(
                "this task \(excess(of: own)), so others on its GPU may run out; next time, ask for "
                    + option(for: own))
        }
        if !hasHeardOfNeighbour, let other = parts.first(where: { $0 != own && $0.isExceeded }) {
            hasHeardOfNeighbour = true
            warnings.append(
                "another task on this GPU \(excess(of: other)), so this one may run out; it should "
                    + "ask for \(option(for: other)) (see 'client nodes --gpus')")
        }
        return warnings
    }

    private mutating func raisePeak(to mebibytes: UInt64) {
        let peak = max(usage?.peakMebibytes ?? 0, mebibytes)
        usage?.peakMebibytes = peak
    }

    private func excess(of part: GPUReading.Part) -> String {
        "uses \(Resources.gpuText(part.usedMebibytes ?? 0)) of GPU memory, more than its part of "
            + Resources.gpuText(part.mebibytes)
    }

    private func option(for part: GPUReading.Part) -> String {
        "--gpu-memory "
            + Resources.gpuPart(
                forPeak: UInt64(part.usedMebibytes ?? 0), onCard: usage?.cardMebibytes)
    }
}

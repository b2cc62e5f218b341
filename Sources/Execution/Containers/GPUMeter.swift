import Model

/// Sums up the readings of one attempt's GPUs.
struct GPUMeter: Sendable {
    /// The usage for the attempt's row; `nil` without GPUs.
    private(set) var usage: GPUUsage?
    private var percentSum: UInt64 = 0
    private var count: UInt64 = 0

    init(_ devices: [Device] = []) {
        let names = devices.filter { $0.resource == ResourceCounts.gpu }.map(\.shortName)
        usage = names.isEmpty ? nil : GPUUsage(names: names)
    }

    /// Adds one reading for each of the attempt's GPUs.
    mutating func add(_ readings: [GPUReading]) {
        for percent in readings.compactMap(\.percent) {
            (percentSum, count) = (percentSum + min(percent, 100), count + 1)
            usage?.meanPercent = (percentSum + count / 2) / count
        }
        let used = readings.compactMap(\.usedBytes)
        let peak = max(usage?.peakMebibytes ?? 0, used.reduce(0) { $0 + $1 >> 20 })
        if !used.isEmpty { usage?.peakMebibytes = peak }
    }
}

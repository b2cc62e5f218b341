/// An amount of CPU, memory and named resources, as a task requests or a node offers it.
package struct Resources: Hashable, Sendable {
    /// Thousandths of a processor core, 0 or more.
    package var cpuMillis: UInt32
    /// Bytes of memory, 0 or more.
    package var memoryBytes: UInt64
    /// Named resources, such as GPUs.
    package var counts: ResourceCounts
    /// A part of one GPU's memory, in MiB; in a node's capacity or room, the largest part that fits.
    package var gpuMebibytes: UInt32 = 0
    /// The fraction of a GPU that the part counts as, in units of `1 / wholeGPU`.
    ///
    /// It is 0 in a spec, since it depends on the card.
    package var gpuShare: UInt32 = 0

    /// No resources.
    package static let zero = Resources(cpuMillis: 0, memoryBytes: 0)

    package init(cpuMillis: UInt32, memoryBytes: UInt64, counts: ResourceCounts = .init()) {
        self.cpuMillis = cpuMillis
        self.memoryBytes = memoryBytes
        self.counts = counts
    }

    /// Adds two amounts, saturating on overflow, since peers may send any amount.
    package static func + (left: Resources, right: Resources) -> Resources {
        let cpu = left.cpuMillis.addingReportingOverflow(right.cpuMillis)
        let memory = left.memoryBytes.addingReportingOverflow(right.memoryBytes)
        var sum = Resources(
            cpuMillis: cpu.overflow ? .max : cpu.partialValue,
            memoryBytes: memory.overflow ? .max : memory.partialValue,
            counts: left.counts + right.counts)
        sum.gpuMebibytes = UInt32(clamping: UInt64(left.gpuMebibytes) + UInt64(right.gpuMebibytes))
        sum.gpuShare = UInt32(clamping: UInt64(left.gpuShare) + UInt64(right.gpuShare))
        return sum
    }

    /// Subtracts `taken`, stopping at zero in each dimension.
    package func left(after taken: Resources) -> Resources {
        var rest = Resources(
            cpuMillis: cpuMillis - min(cpuMillis, taken.cpuMillis),
            memoryBytes: memoryBytes - min(memoryBytes, taken.memoryBytes),
            counts: counts.left(after: taken.counts))
        rest.gpuMebibytes = gpuMebibytes - min(gpuMebibytes, taken.gpuMebibytes)
        rest.gpuShare = gpuShare - min(gpuShare, taken.gpuShare)
        return rest
    }

    /// Tells whether this amount fits within `capacity` in every dimension.
    ///
    /// It cannot tell that for a sum of GPU parts, which may lie on several cards.
    package func fits(within capacity: Resources) -> Bool {
        cpuMillis <= capacity.cpuMillis && memoryBytes <= capacity.memoryBytes
            && gpuMebibytes <= capacity.gpuMebibytes && gpuShare <= capacity.gpuShare
            && counts.fits(within: capacity.counts)
    }

    /// The largest share of `capacity` that this amount takes in any dimension.
    ///
    /// Source: Ghodsi et al., "Dominant Resource Fairness" (NSDI 2011).
    package func dominantShare(of capacity: Resources) -> Double {
        let cpu = Double(cpuMillis) / Double(max(capacity.cpuMillis, 1))
        let memory = Double(memoryBytes) / Double(max(capacity.memoryBytes, 1))
        let gpus =
            gpuShare == 0
            ? 0 : gpuAmount / Double(max(capacity.counts[ResourceCounts.gpu], 1))
        return counts.entries.reduce(max(cpu, memory, gpus)) {
            max($0, Double($1.count) / Double(max(capacity.counts[$1.name], 1)))
        }
    }
}

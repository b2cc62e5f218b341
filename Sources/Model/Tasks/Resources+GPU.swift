/// Parts of a GPU, as `--gpu-memory` asks for them.
extension Resources {
    /// The `gpuShare` of a whole card.
    package static let wholeGPU: UInt32 = 100_000
    /// The sizes that a part may have, in MiB; a CUDA context alone takes the smallest.
    package static let gpuParts: ClosedRange<UInt32> = 256...1 << 20

    /// Whether this includes a GPU, or a part of one.
    package var usesGPU: Bool { gpuMebibytes > 0 || counts[ResourceCounts.gpu] > 0 }

    /// Whether this includes a named resource, or a part of a GPU.
    package var hasNamedResource: Bool { gpuMebibytes > 0 || !counts.isEmpty }

    /// The whole GPUs plus the parts' fractions.
    package var gpuAmount: Double {
        Double(counts[ResourceCounts.gpu]) + Double(gpuShare) / Double(Self.wholeGPU)
    }

    /// This amount without parts of GPUs.
    package var withoutPart: Resources {
        Resources(cpuMillis: cpuMillis, memoryBytes: memoryBytes, counts: counts)
    }

    /// This request, with its part counted as a fraction of a card; of an unknown one it counts all.
    package func charged(onCard mebibytes: UInt32?) -> Resources {
        guard gpuMebibytes > 0 else { return self }
        var charged = self
        let size = UInt64(max(mebibytes ?? 0, gpuMebibytes))
        charged.gpuShare = max(1, UInt32(UInt64(gpuMebibytes) * UInt64(Self.wholeGPU) / size))
        return charged
    }

    /// This request, with the most that its part can count as on cards of these rising sizes.
    package func charged(among sizes: [UInt32]) -> Resources {
        charged(onCard: sizes.first { $0 >= gpuMebibytes })
    }

    /// Makes this capacity or room take a part of up to this size.
    package mutating func offerPart(upTo mebibytes: UInt32) {
        (gpuMebibytes, gpuShare) = (mebibytes, mebibytes == 0 ? 0 : Self.wholeGPU)
    }

    /// The `--gpu-memory` to advise for this peak, in MiB: a quarter more in whole GiB, or the card.
    package static func gpuPart(forPeak mebibytes: UInt64, onCard card: UInt32?) -> String {
        let gibibytes = (min(mebibytes, UInt64(UInt32.max)) * 5 / 4 + 1_023) >> 10
        let part = min(max(gibibytes, 1) << 10, UInt64(card ?? .max))
        return part.isMultiple(of: 1_024) ? "\(part >> 10)G" : "\(part)M"
    }

    /// Formats a size of GPU memory, such as `8G`.
    package static func gpuText(_ mebibytes: UInt32) -> String {
        LimitKind.memory.number(UInt64(mebibytes) << 20)
    }
}

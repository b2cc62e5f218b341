import Model

/// Where a container's process IDs begin.
///
/// Programs derive seeds and temporary names from PIDs, so an array's chunks need different PIDs,
/// even across nodes.
struct FirstProcessID {
    /// The position in the kernel's PID range, in units of 2⁻³²; never 0 (the kernel's default).
    let fraction: UInt32

    /// Spreads chunks over the PID range by reversing the bits of the chunk's number.
    ///
    /// For any chunk count, the gaps are at least half those of an even spread.
    init(of task: TaskID, chunk: ChunkSpec?) {
        let start = UInt32(truncatingIfNeeded: (chunk?.array ?? task).encoded.fnv1a() >> 16)
        let offset = (0..<32).reduce(0 as UInt32) {
            $0 << 1 | UInt32((chunk?.number ?? 0) >> $1 & 1)
        }
        fraction = max(start &+ offset, 1)
    }
}

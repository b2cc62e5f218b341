import Model

/// Where a container's process IDs begin.
///
/// Programs make seeds and scratch names from them, so those of an array's chunks must differ, also on
/// different nodes.
struct FirstProcessID {
    /// The position in the kernel's PID range, in units of 2⁻³²; never 0 (the kernel's default).
    let fraction: UInt32

    /// Offsets a chunk's PIDs by its bit-reversed number, which halves the largest remaining gap.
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

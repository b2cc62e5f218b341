import Model

/// Where a container's process IDs begin.
///
/// Programs derive seeds and temporary names from PIDs, so an array's chunks need different PIDs,
/// even across nodes.
struct FirstProcessID {
    /// The first PID as a fraction of the kernel's PID range, in units of 2⁻³².
    ///
    /// It is never 0, which would select the kernel's default.
    let fraction: UInt32

    /// Picks a container's first PID, spreading an array's chunks over the PID range by bit
    /// reversal.
    ///
    /// For any number of chunks, the gaps between their first PIDs are at least half of what even
    /// spacing would give.
    init(of task: TaskID, chunk: ChunkSpec?) {
        let start = UInt32(truncatingIfNeeded: (chunk?.array ?? task).encoded.fnv1a() >> 16)
        let offset = (0..<32).reduce(0 as UInt32) {
            $0 << 1 | UInt32((chunk?.number ?? 0) >> $1 & 1)
        }
        fraction = max(start &+ offset, 1)
    }
}

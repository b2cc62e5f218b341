import Testing

@testable import Runner

/// How a node derives peak memory from cgroup v2 counters.
@Suite struct MemoryPeakTests {
    /// Each row has a series of readings and the expected peak.
    ///
    /// A reading is anonymous memory, shared memory, cache and, optionally, the kernel's
    /// `memory.peak`.
    @Test(
        arguments: [
            // Without `memory.peak`, as in Linux 5.15.
            ([[1, 0, 0], [50, 30, 200], [2, 0, 400]], 80),
            ([[1, 0, 0, 1], [1, 0, 200, 201]], 1),
            // Memory use spikes between two readings.
            ([[1, 0, 200, 201], [1, 0, 200, 290]], 90),
            // The page cache is dropped just after the kernel's peak counter is read (first row
            // below), or just before (second row).
            ([[1, 0, 200, 201], [1, 0, 0, 201], [1, 0, 0, 201]], 1),
            ([[1, 0, 190, 191], [1, 0, 0, 201]], 11),
            // The task is at its memory limit, so the kernel's peak cannot rise any more.
            ([[10, 0, 90, 100], [70, 0, 30, 100]], 70),
        ] as [([[UInt64]], UInt64)])
    func `the peak is without cache`(readings: [[UInt64]], bytes: UInt64) {
        var peak = MemoryPeak()
        for figures in readings {
            let (own, shared, cache) = (figures[0], figures[1], figures[2])
            let stat = """
                anon \(own)
                file \(shared + cache)
                shmem \(shared)
                inactive_file \(cache / 2)
                active_file \(cache * 3 / 10)
                slab_reclaimable \(cache / 5)
                """
            let reading = MemoryReading(
                stat: stat, isUnified: true, charged: own + shared + cache,
                peak: figures.dropFirst(3).first)
            #expect(reading.usedBytes == own + shared)
            peak.add(reading)
        }
        #expect(peak.bytes == bytes)
    }
}

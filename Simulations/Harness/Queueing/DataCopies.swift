/// Tracks when each data set reaches each worker of a `QueueingSystem`; no copy is ever deleted.
struct DataCopies {
    private struct Copy: Hashable {
        let number: Int
        let worker: Int
    }

    /// When each fetched copy is complete.
    private var arrivals: [Copy: Int64] = [:]
    private(set) var fetchedBytes: UInt64 = 0

    /// Whether a worker has a data set, or is fetching it.
    func has(_ data: StudyRun.DataSet, at worker: Int) -> Bool {
        data.homes.contains(worker) || arrivals[Copy(number: data.number, worker: worker)] != nil
    }

    /// When a data set that is needed at `time` will be on a worker.
    ///
    /// If the worker lacks it, a fetch begins at `time`, at the same speed as a simulated node's.
    mutating func need(_ data: StudyRun.DataSet, at worker: Int, from time: Int64) -> Int64 {
        let copy = Copy(number: data.number, worker: worker)
        if !has(data, at: worker) {
            fetchedBytes += data.sizeBytes
            arrivals[copy] = time + Int64(Double(data.sizeBytes) / World.fetchBytesPerSecond * 1e9)
        }
        return max(arrivals[copy] ?? time, time)
    }
}

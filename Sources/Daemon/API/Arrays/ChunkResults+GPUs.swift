import Model
import Table

extension ChunkResults {
    /// The GPU use of the chunk with the highest peak of memory; `nil` if none was measured.
    var gpuPeak: GPUUsage? {
        var highest: GPUUsage?
        forEach { chunk in
            if chunk.gpus?.peakMebibytes ?? 0 > highest?.peakMebibytes ?? 0 { highest = chunk.gpus }
        }
        return highest
    }
}

import EmbeddedFiles

/// The shell program that runs a Slurm job in its container: `Sources/SlurmJob/job.sh`.
package enum SlurmJobProgram {
    /// The program without comments and indentation, since every job's spec holds it.
    package static func text() -> String {
        let file = magpie_slurm_job()
        return UnsafeBufferPointer(start: file.bytes, count: file.count)
            .split(separator: UInt8(ascii: "\n")).map { $0.drop { $0 == UInt8(ascii: " ") } }
            .filter { $0.first != UInt8(ascii: "#") }
            .map { String(decoding: $0, as: UTF8.self) }.joined(separator: "\n")
    }
}

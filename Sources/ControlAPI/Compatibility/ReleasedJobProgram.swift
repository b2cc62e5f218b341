import EmbeddedFiles

/// The shell program with which release 0.3.0 runs a Slurm job: `Sources/Compatibility/SlurmJob`.
///
/// It never changes, and is sent only while some node lacks the client's supervisor.
package enum ReleasedJobProgram {
    /// The Slurm job's shell script, stripped of comments and indentation to keep the spec small.
    package static func text(hasSeveralNodes: Bool) -> String {
        let files = (hasSeveralNodes ? [magpie_slurm_nodes()] : []) + [magpie_slurm_job()]
        return files.flatMap { UnsafeBufferPointer(start: $0.bytes, count: $0.count) }
            .split(separator: UInt8(ascii: "\n")).map { $0.drop { $0 == UInt8(ascii: " ") } }
            .filter { $0.first != UInt8(ascii: "#") }
            .map { String(decoding: $0, as: UTF8.self) }.joined(separator: "\n")
    }
}

import FileTrees
import Model

@testable import Runner
@testable import Stores

struct ChunkTranscript {
    private(set) var log: ChunkLog
    private(set) var output: [[UInt8]]
    private(set) var errors: [[UInt8]]
    private(set) var missingSizes: [UInt64]
    private(set) var endCount = 0
    private(set) var diagnostics = ""

    init(_ entries: [LogEntry], memberCount: Int, isResumed: Bool = false) {
        log = ChunkLog(memberCount: memberCount, isResumed: isResumed)
        output = Array(repeating: [], count: memberCount)
        errors = output
        missingSizes = Array(repeating: 0, count: memberCount)
        for event in log.read(entries) {
            switch event {
            case .started: continue
            case .output(let position, let entry) where entry.stream == .stdout:
                output[position] += entry.bytes
            case .output(let position, let entry): errors[position] += entry.bytes
            case .missing(let position, let sizeBytes): missingSizes[position] += sizeBytes
            case .ended: endCount += 1
            case .diagnostic(let entry): diagnostics += entry.text
            }
        }
    }

    /// One string for each array member, in the form `CODE CAUSE OUTPUT|ERRORS`.
    var results: [String] {
        log.ends.indices.map { position in
            let end = log.ends[position].map { "\($0.exitCode) \($0.cause)" } ?? "no end"
            let bytes = output[position] + "|".utf8 + errors[position]
            return "\(end) \(String(decoding: bytes, as: UTF8.self))\(diagnostics)"
        }
    }
}

extension RunnerBench {
    /// Turns a spec into a chunk with one member per entry.
    func chunk(_ spec: TaskSpec, entries: [[UInt8]]) throws -> TaskSpec {
        let writer = blobs.writer(for: .outputs)
        let packer = ArrayEntryPacker(into: writer)
        for entry in entries { try packer.add(entry) }
        let tree = try packer.finish()
        try writer.commit(tree)
        let indices = MemberIndices(1...UInt32(entries.count))
        var spec = spec
        spec.arrayRole = .chunk(
            ChunkSpec(array: newID().task, number: 0, indices: indices, entries: tree))
        return spec
    }

    /// A chunk whose members each run a shell script.
    func chunk(scripts: String...) throws -> TaskSpec {
        try chunk(.uncapped("sh", "-c", "{}"), entries: scripts.map { Array($0.utf8) })
    }

    func transcript(_ id: ContainerID, _ spec: TaskSpec) async -> ChunkTranscript {
        ChunkTranscript(await log(id), memberCount: spec.chunk?.indices.count ?? 0)
    }
}

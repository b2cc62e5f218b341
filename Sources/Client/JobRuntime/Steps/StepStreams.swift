import Console
import Dispatch
import Foundation
import Glibc
import OperatingSystem
import Synchronization

/// The input and output that all of a step's tasks share: those of `srun`, or files that it opens.
final class StepStreams: Sendable {
    let input: Descriptor
    private let files: Mutex<(output: Descriptor, errors: Descriptor)>
    /// How many bytes of input the fastest-reading task has received.
    private let takenCount = Atomic(0)
    private let progress = DispatchSemaphore(value: 0)
    /// The first bytes of the tasks' output.
    private let head = Mutex<[UInt8]>([])

    private static let headSizeBytes = 16 << 10
    /// Startup errors of MPI libraries, and the advice for each.
    private static let mpiFailures = [
        "direct launched using":
            "start a program of Open MPI with mpirun, which uses the job's nodes",
        "PMIU_write error": "if each task starts an MPI program of its own, add --mpi=none",
    ]

    /// Advice for a failed step, if its output has a known MPI error.
    var advice: String? {
        let text = head.withLock { String(decoding: $0, as: UTF8.self) }
        return Self.mpiFailures.first { text.contains($0.key) }?.value
    }

    init(_ options: StepOptions, _ variables: Variables) throws {
        let shared = [options.output, options.error, options.input].map {
            $0?.isPerTask == true ? nil : $0
        }
        files = Mutex(
            (
                try shared[0]?.create(for: variables) ?? .output,
                try shared[1]?.create(for: variables) ?? .errors
            ))
        input = try shared[2].map { try Descriptor(reading: $0.path(for: variables)) } ?? .input
    }

    /// Writes whole lines, so that output from other steps cannot land in the middle of a line.
    func write(_ lines: [UInt8], to stream: JobMessage.Stream) -> WriteFailure? {
        head.withLock { $0 += lines.prefix(Self.headSizeBytes - $0.count) }
        return files.withLock { files in
            let file = stream == .output ? files.output : files.errors
            let wholeSizeBytes = file.isRegularFile ? lines.count : Int(PIPE_BUF)
            var rest = lines[...]
            while !rest.isEmpty {
                let last =
                    rest.prefix(wholeSizeBytes).lastIndex(of: LineBuffer.newline)
                    ?? rest.firstIndex(of: LineBuffer.newline)
                let end = last.map { $0 + 1 } ?? rest.endIndex
                if let failure = Output.write(rest[..<end], to: file.number) { return failure }
                rest = rest[end...]
            }
            return nil
        }
    }

    /// Sends the input to all nodes from now on, as fast as the fastest task reads.
    func sendInput(to links: [JobLink]) {
        Thread.detachNewThread { [self] in
            // If the input is a regular file, read it without moving its offset: a loop in the
            // job's script may be reading the same file.
            let start = input.isRegularFile ? lseek(input.number, 0, SEEK_CUR) : nil
            var count = 0
            while let part = input.read(at: start.map { $0 + count }) {
                for link in links { link.send(.input(part)) }
                count += part.count
                while takenCount.load(ordering: .acquiring) < count { progress.wait() }
            }
            for link in links { link.send(.input([])) }
        }
    }

    func noteTaken(_ count: Int) {
        takenCount.max(count, ordering: .releasing)
        progress.signal()
    }
}

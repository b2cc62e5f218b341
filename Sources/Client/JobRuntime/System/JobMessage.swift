import Model
package import OperatingSystem

/// A message between a job's supervisor, `srun` and the parent processes of a step's tasks.
///
/// A job's nodes may run different releases, so never renumber a case, and only append fields.
package enum JobMessage: Equatable, Sendable {
    /// Which of a step's processes get a signal.
    package enum Reach: Int, Sendable {
        case tasks
        /// The signal goes to a step's tasks and all their descendant processes.
        case families
        /// The signal goes to a step's tasks and their descendants.
        ///
        /// On all but the job's first node, the step delays SIGTERM, because its own node may send
        /// the tasks a SIGTERM first.
        case unsignaledFamilies
    }

    /// A task's output stream; the raw value is its file descriptor.
    package enum Stream: Int, Sendable { case output = 1, errors, pmi }

    /// Reserves a step's resources until this connection closes.
    ///
    /// `process` is the PID of the step's `srun`, or 0 if that runs on another node.
    case reserve(StepDemand, process: Int)
    /// The job lacks free resources, so the step must wait.
    case busy
    case granted(StepGrant)
    /// Tells a step that the job is ending, and that its tasks are about to be signaled.
    case stopping
    case requeue
    /// Ends a job that `salloc` created.
    case release
    case done
    case failed(String)
    case signal(Int32, Reach)
    /// The sender's command and environment; for a step, a `tasks` message follows.
    case shell(ShellState)
    case tasks(NodeTasks)
    /// A part of standard input; an empty one is its end.
    case input([UInt8])
    /// The number of input bytes that a node's fastest task has received.
    case taken(Int)
    /// Whole lines of a task's output, or of its PMI traffic.
    case lines(Stream, task: Int, [UInt8])
    case ended(task: Int, ProcessEnd)

    /// The largest message: enough for two environments and a command line of Linux's maximum size.
    static let sizeBytesMax = 32 << 20

    var bytes: [UInt8] {
        var writer = ByteWriter()
        func write(_ numbers: Int..., blob: [UInt8] = []) {
            writer.numbers(numbers)
            writer.blob(blob)
        }
        switch self {
        case .reserve(let demand, let process):
            write(0, process)
            demand.write(to: &writer)
        case .busy: write(1)
        case .granted(let grant):
            write(2)
            grant.write(to: &writer)
        case .requeue: write(3)
        case .release: write(4)
        case .done: write(5)
        case .failed(let cause): write(6, blob: Array(cause.utf8))
        case .signal(let number, let reach): write(7, Int(number), reach.rawValue)
        case .shell(let shell):
            write(8)
            shell.write(to: &writer)
        case .tasks(let tasks):
            write(9)
            tasks.write(to: &writer)
        case .input(let bytes): write(10, blob: bytes)
        case .taken(let count): write(11, count)
        case .lines(let stream, let task, let bytes): write(12, stream.rawValue, task, blob: bytes)
        case .ended(let task, let end): write(13, task, Int(end.status))
        case .stopping: write(14)
        }
        return writer.bytes
    }

    init(_ reader: inout ByteReader) throws {
        let (head, blob) = (try reader.numbers() + [0, 0, 0], try reader.sizedBytes())
        switch (head[0], Stream(rawValue: head[1]), Reach(rawValue: head[2])) {
        case (0, _, _): self = .reserve(try StepDemand(&reader), process: head[1])
        case (1, _, _): self = .busy
        case (2, _, _): self = .granted(try StepGrant(&reader))
        case (3, _, _): self = .requeue
        case (4, _, _): self = .release
        case (5, _, _): self = .done
        case (6, _, _): self = .failed(String(decoding: blob, as: UTF8.self))
        case (7, _, let reach?): self = .signal(Int32(clamping: head[1]), reach)
        case (8, _, _): self = .shell(try ShellState(&reader))
        case (9, _, _): self = .tasks(try NodeTasks(&reader))
        case (10, _, _): self = .input(blob)
        case (11, _, _): self = .taken(head[1])
        case (12, let stream?, _): self = .lines(stream, task: head[2], blob)
        case (13, _, _): self = .ended(task: head[1], ProcessEnd(status: Int32(clamping: head[2])))
        case (14, _, _): self = .stopping
        default: throw CodecError.malformed
        }
    }
}

extension ByteWriter {
    mutating func number(_ value: Int) { varint(UInt64(value)) }

    mutating func numbers(_ values: [Int]) {
        for value in [values.count] + values { number(value) }
    }
}

extension ByteReader {
    mutating func number() throws -> Int { Int(try varint(max: UInt64(Int.max))) }
    mutating func numbers() throws -> [Int] { try several { try $0.number() } }
    mutating func sizedBytes() throws -> [UInt8] { Array(try blob(max: JobMessage.sizeBytesMax)) }
    mutating func sizedText() throws -> String { try string(max: JobMessage.sizeBytesMax) }

    /// Reads a count, and then that many items.
    mutating func several<Item>(_ read: (inout ByteReader) throws -> Item) throws -> [Item] {
        try (0..<varint(max: UInt64(remaining))).map { _ in try read(&self) }
    }
}

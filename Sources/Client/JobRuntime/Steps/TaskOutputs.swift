import Console
import OperatingSystem

/// Forwards the output of a node's tasks to `srun` or to their files, in whole lines.
struct TaskOutputs: Sendable {
    private struct Source: Sendable {
        let reader: Descriptor
        let stream: JobMessage.Stream
        let rank: Int
        let file: Descriptor?
        var buffer: LineBuffer
    }

    private let tasks: NodeTasks
    private var sources: [Source] = []

    init(_ tasks: NodeTasks) { self.tasks = tasks }

    /// Returns the descriptor to use as a task's standard output or error.
    mutating func add(_ stream: JobMessage.Stream, of rank: Int, file: Descriptor?) throws
        -> Descriptor
    {
        // A task writes directly to a file only if no other task shares it; shared files must be
        // written in whole lines.
        let pattern = stream == .output ? tasks.output : tasks.error
        if let file, tasks.labelWidth == 0, pattern?.uses(anyOf: "t") == true { return file }
        let (reader, writer) = try Descriptor.makePipe()
        let label =
            tasks.labelWidth == 0 ? "" : SlurmText.padded("\(rank)", tasks.labelWidth) + ": "
        let buffer = LineBuffer(label: label, isUnbuffered: tasks.isUnbuffered)
        sources.append(
            Source(reader: reader, stream: stream, rank: rank, file: file, buffer: buffer))
        return writer
    }

    mutating func add(pmi socket: Descriptor, of rank: Int) {
        sources.append(
            Source(reader: socket, stream: .pmi, rank: rank, file: nil, buffer: LineBuffer()))
    }

    /// Forwards output and `control` messages in order, until the `done` message.
    mutating func run(to link: JobLink, control: JobLink) {
        while true {
            let ready = Descriptor.ready(reading: sources.map(\.reader) + [control.input])
            guard ready.contains(control.input.number) else {
                pass(ready, to: link)
                continue
            }
            let message = control.receive() ?? .done
            // Forward pending output before the message. Drain the output before `done`; before
            // other messages, read only once.
            while case let ready = Descriptor.ready(reading: sources.map(\.reader), until: .now),
                !ready.isEmpty
            {
                pass(ready, to: link)
                guard message == .done else { break }
            }
            link.send(message)
            if message == .done { return }
        }
    }

    private mutating func pass(_ ready: Set<Int32>, to link: JobLink) {
        var closed: Set<Int32> = []
        for index in sources.indices where ready.contains(sources[index].reader.number) {
            let part = sources[index].reader.read()
            let lines = sources[index].buffer.take(part)
            let source = sources[index]
            if part == nil { closed.insert(source.reader.number) }
            guard !lines.isEmpty else { continue }
            guard let file = source.file else {
                link.send(.lines(source.stream, task: source.rank, lines))
                continue
            }
            if let failure = Output.write(lines, to: file.number) {
                let action = "write the output of task \(source.rank)"
                link.send(.failed(ClientFailure(errno: failure.code, to: action).message))
            }
        }
        sources.removeAll { closed.contains($0.reader.number) }
    }
}

import Glibc

/// A finished program's exit status and output.
package struct ProgramResult: Sendable {
    /// A limit that gets a program killed when it is exceeded.
    package enum Limit: Sendable {
        case time, output
    }

    /// How the program ended.
    package private(set) var end = ProcessEnd(status: SIGKILL)
    /// The limit that the program exceeded, if any.
    package private(set) var exceeded: Limit?
    private var texts: [[UInt8]] = [[], []]

    /// How long a program may still run after its `witness` descriptor becomes readable.
    private static let witnessGrace: Duration = .milliseconds(500)
    /// A tool's timeout; long, since a package manager may download a large environment.
    private static let toolTimeMinutesMax = 60
    /// The limit on a tool's output, in bytes; enough for 130 bytes per entry of the largest tree.
    private static let toolOutputSizeBytesMax = 256 << 20
    private static let lineSizeBytesMax = 1_000

    /// Runs a program until it exits or exceeds its time or output limit.
    ///
    /// Once the descriptor `witness` becomes readable, the program has only `witnessGrace` to exit.
    /// This is for `crun start`, which can hang forever if its container dies.
    package init(
        of program: Invocation, within limit: Duration, sizeBytesMax: Int,
        mergesErrors: Bool = false,
        witness: Descriptor? = nil
    ) throws(SystemError) {
        var (program, witness) = (program, witness)
        var streams: [Descriptor?] = [try program.pipe(\.output), nil]
        if mergesErrors { program.errors = program.output }
        if program.errors == nil { streams[1] = try program.pipe(\.errors) }
        let child = try program.start()
        let latest = ContinuousClock.now + limit
        var deadline = latest
        while streams.contains(where: { $0 != nil }) {
            if .now >= deadline { exceeded = .time }
            guard exceeded == nil else { break }
            let ready = Descriptor.ready(reading: streams + [witness], until: deadline)
            for case (let index, let stream?) in streams.enumerated()
            where ready.contains(stream.number) {
                let count = min(sizeBytesMax + 1 - texts[index].count, Descriptor.partSizeBytes)
                if let part = stream.read(atMost: count) {
                    texts[index] += part
                } else {
                    streams[index] = nil
                }
                if texts[index].count > sizeBytesMax { exceeded = .output }
            }
            if let number = witness?.number, ready == [number] {
                (witness, deadline) = (nil, min(deadline, .now + Self.witnessGrace))
            }
        }
        let end = exceeded == nil ? child.wait(until: latest) : child.stop()
        if let end { self.end = end } else { exceeded = .time }
    }

    /// Runs a host tool to its end; throws if it exceeds the time or output limit.
    package init(of tool: Invocation) throws(SystemError) {
        let (minutes, sizeBytes) = (Self.toolTimeMinutesMax, Self.toolOutputSizeBytesMax)
        try self.init(of: tool, within: .seconds(60 * minutes), sizeBytesMax: sizeBytes)
        if exceeded == .time { throw SystemError("it did not end within \(minutes) minutes") }
        if exceeded == .output { throw SystemError("its answer exceeds \(sizeBytes >> 20) MiB") }
    }

    /// Runs the program at `words[0]` with the remaining arguments, and only `environment`.
    package init(running words: [String], environment: [String: String]) throws(SystemError) {
        try self.init(of: Invocation(words, environment: environment))
    }

    /// The exit code, as a shell gives it.
    package var code: Int32 { end.code }
    /// The program's standard output.
    package var output: [UInt8] { texts[0] }
    /// The lines of standard error, shortened for messages.
    package var errors: [String] {
        texts[1].split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0.prefix(Self.lineSizeBytesMax), as: UTF8.self)
        }
    }
}

import Console
import Model
import OperatingSystem
import Synchronization

/// A connection between two of a job's own processes.
final class JobLink: Sendable {
    let input: Descriptor
    private let output: Mutex<Descriptor>

    init(_ input: Descriptor, _ output: Descriptor? = nil) {
        self.input = input
        self.output = Mutex(output ?? input)
    }

    /// Blocks until the message is written; ignores errors, since `receive` detects a broken link.
    func send(_ message: JobMessage) {
        var (frame, bytes) = (ByteWriter(), message.bytes)
        frame.fixed64(UInt64(bytes.count))
        bytes.insert(contentsOf: frame.bytes, at: 0)
        output.withLock { _ = $0.write(bytes, waits: true) }
    }

    /// Waits for one message, without reading beyond its last byte; `nil` if the connection is
    /// closed.
    func receive() -> JobMessage? {
        var head = ByteReader(input.read(upTo: 8))
        guard let size = try? head.fixed64(), size <= JobMessage.sizeBytesMax else { return nil }
        var body = ByteReader(input.read(upTo: Int(size)))
        return try? JobMessage(&body)
    }
}

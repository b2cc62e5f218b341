import CShims
import Glibc
import Model

/// Writes a client's offered input into a program's pipe, and tells how much of it was read.
///
/// The monitor holds the pipe open until the input ends, so a restart of the daemon cuts nothing.
///
/// Source: decision 148.
final class OfferedPipe: SessionEndpoint {
    private let paths: ContainerPaths
    /// The file with `writtenCount`, for the next daemon.
    private let record: Descriptor
    private var ends = SessionPump.Ends()
    /// The pipe's other end; `nil` if the input ended under an earlier daemon.
    private var reader: Descriptor?
    private var writtenCount: UInt64

    /// Stands in the record during a write, after which nobody could tell what has arrived.
    private static let unknownCount = UInt64.max

    /// Marks a container as one that is offered input.
    static func prepare(_ paths: ContainerPaths) throws(RunnerError) {
        try Files.write(withUnsafeBytes(of: UInt64.zero, Array.init), to: paths.offerRecord)
    }

    /// Opens the pipe; `nil` if the container is offered no input, or some of it may be lost.
    ///
    /// The first call must come before the start, while the program still has its standard input.
    init?(of paths: ContainerPaths) {
        guard let record = Descriptor(path: paths.offerRecord, O_RDWR), let monitor = paths.monitor,
            let count = record.read(count: 8, at: 0)?.withUnsafeBytes({
                $0.loadUnaligned(as: UInt64.self)
            }), count != Self.unknownCount, let name = Self.pipeName(of: paths)
        else { return nil }
        self.paths = paths
        self.record = record
        writtenCount = count
        ends.witness = Descriptor(process: monitor)
        let held = Files.names(in: "/proc/\(monitor)/fd").map { "/proc/\(monitor)/fd/\($0)" }
        guard let path = held.first(where: { Files.linkTarget($0) == name }) else { return }
        reader = Descriptor(path: path, O_RDONLY | O_NONBLOCK)
        ends.input = Descriptor(path: path, O_WRONLY | O_NONBLOCK)
        guard reader != nil, ends.input != nil else { return nil }
    }

    var progress: InputProgress? {
        let unreadCount = min(UInt64(reader?.unreadCount ?? 0), writtenCount)
        return InputProgress(written: writtenCount, read: writtenCount - unreadCount)
    }

    func open() -> SessionPump.Ends { exchange(&ends, with: SessionPump.Ends()) }

    func write(_ bytes: [UInt8], to target: Descriptor) -> Int {
        save(Self.unknownCount)
        let count = Glibc.write(target.number, bytes, bytes.count)
        let code = errno
        writtenCount += UInt64(max(count, 0))
        save(writtenCount)
        errno = code
        return count
    }

    /// The monitor closes its end of the pipe when anybody leaves its socket.
    func inputEnded() { _ = Descriptor(magpie_connect("\(paths.bundle)/attach", 1)) }

    func ended() -> ExecSessionEnd { .exited(0) }

    func close() {}

    func resize(_ size: TerminalSize) {}

    private func save(_ count: UInt64) {
        _ = withUnsafeBytes(of: count) { pwrite(record.number, $0.baseAddress, $0.count, 0) }
    }

    /// The pipe's name in `/proc`, which the first call records.
    private static func pipeName(of paths: ContainerPaths) -> String? {
        let file = "\(paths.offerRecord)-pipe"
        if let name = Files.text(file) { return name }
        guard let program = paths.program, let name = Files.linkTarget("/proc/\(program)/fd/0")
        else { return nil }
        try? Files.write(text: name, to: file)
        return name
    }
}

extension ContainerPaths {
    fileprivate var offerRecord: String { "\(bundle)/offered" }
}

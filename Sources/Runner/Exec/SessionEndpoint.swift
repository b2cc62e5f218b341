import Glibc
import Model

/// The task's side of an exec or attach session.
///
/// Every method runs on the pump's thread.
protocol SessionEndpoint: AnyObject {
    /// How far the input has got; `nil` if input counts as taken before the program has read it.
    var progress: InputProgress? { get }

    /// Opens the descriptors that connect the session to its program; the pump will close them.
    func open() throws(ContainerFailure) -> SessionPump.Ends
    /// Writes input as `write(2)` does.
    func write(_ bytes: [UInt8], to target: Descriptor) -> Int
    /// Called once the pump has passed on the end of the input.
    func inputEnded()
    /// Called when the program has ended; returns how it ended.
    func ended() -> ExecSessionEnd
    /// Ends the session's own processes and removes its files.
    func close()
    func resize(_ size: TerminalSize)
}

extension SessionEndpoint {
    var progress: InputProgress? { nil }

    func write(_ bytes: [UInt8], to target: Descriptor) -> Int {
        Glibc.write(target.number, bytes, bytes.count)
    }

    func inputEnded() {}
}

/// The offsets up to which input was written to a program, and read by it.
struct InputProgress: Equatable {
    var written: UInt64
    var read: UInt64
}

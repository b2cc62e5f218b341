import Dispatch

/// Lets a Swift task await POSIX signals.
///
/// No signal is lost once `caught` returns; until then the default actions apply.
struct Signals {
    private let sources: [any DispatchSourceSignal]
    private let stream: AsyncStream<Void>
    /// Makes `wait` return, as a signal would.
    let end: @Sendable () -> Void

    /// Catches signals from now on.
    static func caught(_ numbers: [Int32]) async -> Signals {
        let (stream, continuation) = AsyncStream<Void>.makeStream()
        var sources: [any DispatchSourceSignal] = []
        for number in numbers {
            let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
            source.setEventHandler { continuation.yield() }
            await withCheckedContinuation { isCaught in
                source.setRegistrationHandler { isCaught.resume() }
                source.resume()
            }
            sources.append(source)
        }
        return Signals(sources: sources, stream: stream) { continuation.yield() }
    }

    /// Returns once a signal has arrived or `end` was called.
    func wait() async {
        for await _ in stream { break }
        for source in sources { source.cancel() }
    }
}

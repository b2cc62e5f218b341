import Dispatch

/// Signals that are waited for, and interrupt nothing.
///
/// None is lost from the moment that `caught` returns; until then they do what they do by default.
struct Signals {
    private let sources: [any DispatchSourceSignal]
    private let stream: AsyncStream<Void>
    /// Ends the wait as a signal does.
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

    /// Waits until one has come, if none has yet; or until `end`.
    func wait() async {
        for await _ in stream { break }
        for source in sources { source.cancel() }
    }
}

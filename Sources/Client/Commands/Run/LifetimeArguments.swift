import ArgumentParser
import Console
import ControlAPI

/// The flags that control when a task is stopped or restarted, how long it is kept, and who is told.
struct LifetimeArguments: ParsableArguments {
    @Option(for: \.restart) var restart: String?
    @Option(for: \.maxAttempts) var maxAttempts: String?
    @Option(for: \.onPartition) var onPartition: String?
    @Option(for: \.patienceSeconds) var patience: String?
    @Option(for: \.timeoutSeconds) var timeout: String?
    @Option(for: \.graceSeconds) var grace: String?
    @Option(for: \.retainSeconds) var retain: String?
    @Option(for: \.notify) var notify: String?

    func read(into spec: inout SpecView) throws {
        try spec.set(\.restart, from: restart)
        try spec.set(\.maxAttempts, from: maxAttempts)
        try spec.set(\.onPartition, from: onPartition)
        try spec.set(\.patienceSeconds, from: patience)
        try spec.set(\.timeoutSeconds, from: timeout)
        try spec.set(\.graceSeconds, from: grace)
        try spec.set(\.retainSeconds, from: retain)
        try spec.set(\.notify, from: notify)
        Output.notice(Self.notice(forTimeout: timeout))
    }

    /// Says what a `--timeout` without a unit means, since Slurm reads such a number as minutes.
    ///
    /// Whole hours, such as 3600, are taken as meant.
    static func notice(forTimeout text: String?) -> String? {
        guard let count = text.flatMap({ UInt32($0) }), count % 3_600 != 0 else { return nil }
        return "--timeout \(count) counts seconds, not minutes as in Slurm; write \(count)m for "
            + "minutes, or \(count)s"
    }
}

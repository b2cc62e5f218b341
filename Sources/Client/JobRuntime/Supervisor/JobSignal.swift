import Console
import Model

/// Encodes a signal, together with which of a job's processes should get it, as a single real-time
/// signal.
///
/// This is needed because the API can signal only the job's `Supervisor`. Stored jobs rely on
/// the numbers.
package enum JobSignal {
    /// Which of a job's processes get a signal.
    package enum Audience: Int32 {
        /// The processes that `srun` started.
        case steps
        /// The batch script's shell alone.
        case script
        case all
    }

    /// The real-time signal that asks the supervisor to cancel its job.
    package static let cancel: Int32 = 64

    private static let names = "HUP INT QUIT USR1 USR2 ALRM TERM CONT STOP URG"
    private static let firstRealTime: Int32 = 34
    private static let numbers = names.split(separator: " ").compactMap { SignalName.number($0) }

    /// All real-time signals that a job understands.
    static var requests: [Int32] { Array(firstRealTime...cancel) }

    /// Decodes a real-time signal into the signal to forward and the job processes that get it.
    static func meaning(of request: Int32) -> (signal: Int32, audience: Audience)? {
        let (row, position) = (request - firstRealTime).quotientAndRemainder(
            dividingBy: Int32(numbers.count))
        guard request >= firstRealTime, let audience = Audience(rawValue: row) else { return nil }
        return (numbers[Int(position)], audience)
    }

    /// The real-time signal that tells a job to forward `signal` to `audience`.
    package static func request(_ signal: Int32, for audience: Audience) throws -> Int32 {
        guard let position = numbers.firstIndex(of: signal) else {
            throw ClientFailure("--signal: \(signal) is not supported; use one of \(names)")
        }
        return firstRealTime + audience.rawValue * Int32(numbers.count) + Int32(position)
    }
}

/// A job's `SLURM_JOB_ID`.
package enum JobNumber {
    /// How many trailing hexadecimal digits of a task's ID form its job number.
    package static let digitCount = 7

    /// The job number for a full task ID.
    package static func of(_ task: String) -> Int { Int(task.suffix(digitCount), radix: 16) ?? 0 }

    /// An array member's `SLURM_JOB_ID`, which is below 2³¹ and above every task's job number.
    ///
    /// As in Slurm, the last member uses the array's own job number instead.
    package static func of(member index: UInt32, in array: Int, last: UInt32?) -> Int {
        index == last ? array : (array * 100_003 + Int(index)) % 1_000_000_000 + 1_000_000_000
    }
}

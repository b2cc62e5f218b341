import Console
import FileTrees
import Glibc

/// One wait for a lock that another client holds, such as that of downloads into a folder.
///
/// It names the other process, and ends at a signal even if the client otherwise handles that.
final class LockWait {
    private let subject: String
    private let quietTime: Duration
    private let user: LocalUser
    private let start = ContinuousClock.now
    private lazy var signals = SignalWatch()
    private var isTold = false

    /// How long a wait goes on after a signal, in which that reaches the task, and a download that is
    /// not stuck may end.
    private static let signalGrace: Duration = .seconds(2)
    /// How much of the other process's command is shown.
    private static let commandColumnsMax = 60

    /// Begins to wait for what `subject` names; `quietTime` passes before a line says so.
    init(
        for subject: String = "another download into this folder",
        quietTime: Duration = .seconds(5), _ user: LocalUser = .current
    ) {
        (self.subject, self.quietTime, self.user) = (subject, quietTime, user)
    }

    /// Called while the lock is taken.
    ///
    /// - Throws: `ClientFailure` with a signal's exit code.
    func heed(_ lock: LockPlace) throws {
        if let (signal, time) = signals.arrival, time + Self.signalGrace < .now {
            throw ClientFailure(
                "stopped waiting for \(subject)\(Self.words(onHolderOf: lock))", code: 128 + signal)
        }
        tell(lock)
    }

    /// Says once who has the lock, if that is due; enough for a command that catches no signal.
    func tell(_ lock: LockPlace) {
        guard !isTold, start + quietTime <= .now else { return }
        isTold = true
        user.say("client: waiting for \(subject)\(Self.words(onHolderOf: lock))")
    }

    private static func words(onHolderOf lock: LockPlace) -> String {
        guard let process = holder(of: lock) else { return ", probably on another machine" }
        let words = (Files.text("/proc/\(process)/cmdline") ?? "").split(separator: "\0")
        let program = words.prefix(1).compactMap { LocalPath(String($0)).name }
        let command = Shell.line(program + words.dropFirst().map(String.init))
        let isStopped = Files.text("/proc/\(process)/status")?.contains("State:\tT") == true
        return ", by process \(process) (\(Screen.cut(command, to: commandColumnsMax)))"
            + (isStopped ? ", which is stopped; to continue it, run: kill -CONT \(process)" : "")
    }

    /// The process on this machine that holds a lock; `fcntl` names none for a descriptor's lock.
    private static func holder(of lock: LockPlace) -> pid_t? {
        let path = Files.realPath(lock.path)
        return Files.names(in: "/proc").compactMap { pid_t($0) }.first { process in
            Files.names(in: "/proc/\(process)/fd").contains { number in
                guard Files.linkTarget("/proc/\(process)/fd/\(number)") == path else {
                    return false
                }
                return LocalPath("/proc/\(process)/fdinfo/\(number)").lines.contains { line in
                    // A lock's line ends with its first byte, and its last or `EOF`.
                    let ends = line.split(separator: " ").suffix(2).map { Int($0) ?? .max }
                    return line.hasPrefix("lock:") && ends.count == 2 && ends[0] <= lock.offset
                        && lock.offset <= ends[1]
                }
            }
        }
    }
}

import Dispatch
import Glibc
import Model

/// Ends the programs that wait for input from a client that is gone: an idle shell on a terminal,
/// and the reader of an offered pipe.
///
/// Only its timer's queue uses the state.
final class HangUpWatch: @unchecked Sendable {
    /// The programs that do nothing while they wait at a prompt.
    private static let shells: Set = [
        "sh", "bash", "dash", "ash", "zsh", "fish", "ksh", "mksh", "csh", "tcsh",
    ]
    /// How long the client must be gone, as a multiple of an exec session's timeout: a minute.
    private static let silenceFactor = 3
    /// The same for a pipe: ten minutes.
    private static let pipeSilenceFactor = 30

    private let sessions: ExecSessions
    private let runtime: ContainerRuntime
    private let note: @Sendable (ContainerID, String) -> Void
    /// For each deserted terminal, how often each of its shells had run at the last look.
    private var looks: [ContainerID: [pid_t: String]] = [:]
    private var hungUp: Set<ContainerID> = []

    /// `note` adds a remark to the reason of a container's end.
    init(
        _ sessions: ExecSessions, _ runtime: ContainerRuntime,
        note: @escaping @Sendable (ContainerID, String) -> Void
    ) {
        (self.sessions, self.runtime, self.note) = (sessions, runtime, note)
    }

    /// Starts watching, until the timer is canceled.
    func makeTimer() -> any DispatchSourceTimer {
        DispatchQueue(label: "magpie.hangup")
            .timer(everySeconds: runtime.configuration.execSilenceMax.seconds / 4) {
                self.look()
                self.killStarved()
            }
    }

    /// The end of the input would make the program take a part for the whole.
    private func killStarved() {
        let time = runtime.configuration.execSilenceMax * Self.pipeSilenceFactor
        for paths in sessions.starved(for: time) where !Cgroups.isFrozen(paths.group) {
            note(paths.id, "killed, since the client with its input had been gone for ten minutes")
            runtime.processes.signal(paths, SIGKILL)
        }
    }

    private func look() {
        let (earlier, signaled) = (looks, hungUp)
        (looks, hungUp) = ([:], [])
        let time = runtime.configuration.execSilenceMax * Self.silenceFactor
        for paths in sessions.terminals(desertedFor: time) {
            // A paused task's client may be cut off by the same outage.
            guard !Cgroups.isFrozen(paths.group) else {
                sessions.hold(of: paths.id)
                continue
            }
            guard let shells = idleShells(of: paths) else { continue }
            looks[paths.id] = shells
            let isRepeated = signaled.contains(paths.id)
            if isRepeated { hungUp.insert(paths.id) }
            // A shell that has run since the last look is in a loop of its own commands.
            guard earlier[paths.id] == shells else { continue }
            if !isRepeated {
                note(paths.id, "hung up, since the client had been gone for a minute")
            }
            hungUp.insert(paths.id)
            runtime.processes.endWait(paths)
            for shell in shells.keys { kill(shell, isRepeated ? SIGKILL : SIGHUP) }
            // An allocation of `salloc` has only its supervisor.
            if shells.isEmpty { runtime.processes.signal(paths, SIGTERM) }
        }
    }

    /// Each shell's count of context switches; `nil` if the container runs any other program.
    private func idleShells(of paths: ContainerPaths) -> [pid_t: String]? {
        let parent = paths.parent
        let processes = runtime.processes.all(of: paths).filter { $0 != parent }
            .compactMap(ContainerProcess.init).filter(\.isAlive)
        let shells = processes.filter { $0.name != TaskClient.supervisorName }
        guard !processes.isEmpty,
            shells.allSatisfy({ Self.shells.contains($0.name) && !$0.isBusy })
        else { return nil }
        return shells.reduce(into: [:]) { counts, shell in
            let lines = (Files.text("/proc/\(shell.id)/status") ?? "").split(separator: "\n")
            counts[shell.id] = lines.filter { $0.contains("ctxt_switches") }.joined()
        }
    }
}

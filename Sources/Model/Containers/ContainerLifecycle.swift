/// What the core asks of the container runtime, for one container.
package enum ContainerCommand: Hashable, Sendable {
    /// Make the container, without starting the program. Answered by `created`, `failed`,
    /// `declined`, or `vanished` when the node is to blame.
    indirect case create(TaskSpec, devices: [Device] = [])
    /// Start the program of a created container. Answered by `started` or `failed`.
    case start
    /// Send a signal to the program's first process; ignored when it has ended.
    case signal(Int32)
    /// Ask the program to end, by the task's own stop signal, else by that of its image, else by
    /// SIGTERM; ignored when it has ended.
    case stop(Int32?)
    /// Keep beside the container why the node is about to end it, for the next daemon that finds it;
    /// what can't be kept holds up no end. Comes before the signal.
    case noteEnd(EndCause)
    /// End every process of the container with SIGKILL, a created one's too. Answered by
    /// `exited`, or `failed` when it never ran.
    case kill
    /// Freeze a running container that pauses. Answered by `frozen`, unless it has ended.
    case pause
    /// Thaw it, if the guard's deadline is far enough away. Answered by `resumed` or `refused`.
    case resume
    /// Keep its exec sessions open: their clients are silent because of an outage.
    case holdSessions
    /// Remove what an ended program wrote into its root file system; how it ended can still be told
    /// after a restart. Repeating it is harmless.
    case removeLayer
    /// Remove what is left of an ended container, except its log; its `/work` becomes a `KeptFolder`.
    /// Repeating it is harmless.
    case remove
    /// Remove the container's log, and those of earlier attempts of its task.
    case removeLog
}

/// Why a node ends a container itself.
package enum EndCause: Hashable, Sendable {
    /// A user canceled the task.
    case canceled
    /// The task used up its run time.
    case timedOut
    /// The node leaves the cluster: the task goes back into the queue.
    case handedBack
    /// The node is being drained: the task goes back into the queue.
    case drained
    /// The node is being drained, and the program was never started: this is no attempt.
    case withdrawn
    /// The lease ended, or the claim turned out to be another's: it is not ours any more.
    case forfeited
    /// The memory that tasks without `--memory` share ran out, and this task used most: it fails.
    case outOfMemory
    /// The task had no `--memory`, and gave way to one that did: it goes back into the queue.
    case displaced
    /// The node's disk was nearly full, and this task had written most: it fails.
    case filledDisk
    /// The node had nearly run out of process IDs, and this task had most processes: it fails.
    case tooManyProcesses
    /// The task is preemptible, and this one comes before it: it goes back into the queue, and uses no attempt.
    case preempted(for: TaskID)
    /// It is a rank, and rank 0 ends the attempt.
    case ranksEnded
    /// It is a rank whose rank 0 no longer holds the task.
    case orphaned
    /// It is rank 0, and gives up its ranks before any has started: this is no attempt.
    case abandoned

    /// The causes without a detail, by the names under which they are stored.
    private static let names: KeyValuePairs<String, EndCause> = [
        "canceled": .canceled, "timedOut": .timedOut, "handedBack": .handedBack,
        "drained": .drained, "withdrawn": .withdrawn, "forfeited": .forfeited,
        "outOfMemory": .outOfMemory, "displaced": .displaced, "filledDisk": .filledDisk,
        "tooManyProcesses": .tooManyProcesses, "ranksEnded": .ranksEnded, "orphaned": .orphaned,
        "abandoned": .abandoned,
    ]
    private static let preemptedName = "preempted "

    /// Reads what `text` gives.
    package init?(text: String) {
        let task =
            text.hasPrefix(Self.preemptedName)
            ? TaskID(text.dropFirst(Self.preemptedName.count)) : nil
        guard
            let cause = task.map(Self.preempted)
                ?? Self.names.first(where: { $0.key == text })?.value
        else { return nil }
        self = cause
    }

    /// How it is kept beside a container.
    package var text: String {
        preemptor.map { "\(Self.preemptedName)\($0)" } ?? Self.names.first { $0.value == self }?.key
            ?? ""
    }

    /// The task that the container is stopped for, if it is preempted.
    package var preemptor: TaskID? {
        if case .preempted(let task) = self { task } else { nil }
    }
}

/// What the container runtime tells about one container.
package enum ContainerEvent: Hashable, Sendable {
    /// The container is made and waits for `start`.
    case created
    /// The program runs.
    case started
    /// Something that a person should know about it, such as limits that don't hold here.
    case noted(String)
    /// What its processes have used up; comes before its end, when that much is known.
    case used(ResourceUsage)
    /// When its program ended, by this machine's clock; comes before its end, when that is known. A
    /// daemon that was away or frozen hears of the end much later.
    case stopped(at: WallTime)
    /// The runner killed it to protect the other tasks, which could not wait for the core; comes
    /// before its end.
    case killed(because: EndCause)
    /// Its program had exited by itself when the stop came, which ended only the wait for the processes
    /// that it left behind; comes before its end.
    case exitedBeforeStop
    /// It was frozen or thawed.
    case pause(PauseNews)
    /// The program has ended, and no process of the container is left.
    case exited(ExitStatus)
    /// The container could not be made or started, and nothing of it runs.
    case failed(ContainerFailure)
    /// The exit status is lost, and no process of the container is left: its monitor or guard died, or
    /// the node could not make it, whatever it asked for. Says which, in words for a person.
    case vanished(String)
    /// The container was not made because the node has no room for it right now. Neither the task
    /// nor the node is at fault. Carries the reason.
    case declined(String)
}

/// What the container runtime tells about a container that pauses.
package enum PauseNews: Hashable, Sendable {
    /// It has run nothing since then; repeated after each new deadline of the guard.
    case frozen(since: Instant)
    /// It runs again, or may.
    case resumed
    /// It stays frozen, although it was to resume.
    case refused

    /// How long before its deadline the guard freezes containers; `Sources/Guard` has it too.
    package static let lead: Duration = .seconds(1)
}

/// Why a container could not be made or started.
package struct ContainerFailure: Error, Hashable, Sendable {
    /// The exit code shown for it, as in `docker run`: 125 our error, 126 the command can't be
    /// invoked, 127 the command was not found.
    package var code: Int32
    /// What was tried, on what, and why it failed, in words for a person.
    package var message: String

    /// Makes a failure.
    package init(code: Int32, message: String) {
        self.code = code
        self.message = message
    }
}

/// A container of an earlier life of the daemon, found when the daemon starts.
package struct AdoptedContainer: Hashable, Sendable {
    /// Which attempt it runs.
    package var id: ContainerID
    /// What it is found doing: `created`, `started`, `exited`, `failed` or `vanished`.
    package var state: ContainerEvent
    /// For how long its program has been there, whatever clocks were set to, when it runs and that is
    /// known.
    package var age: Duration?
    /// What its processes have used up, when they have ended and that much is known.
    package var usage: ResourceUsage?
    /// When its program ended, by this machine's clock, when that is known.
    package var ended: WallTime?
    /// Why an earlier daemon was about to end it, if one was.
    package var endCause: EndCause?
    /// The devices that it was created with.
    package var devices: [Device] = []
    /// When it was last thawed, by this machine's clock.
    package var resumed: WallTime?

    /// Makes a report on a found container.
    package init(
        id: ContainerID, state: ContainerEvent, age: Duration? = nil,
        usage: ResourceUsage? = nil, ended: WallTime? = nil, endCause: EndCause? = nil
    ) {
        self.id = id
        self.state = state
        self.age = age
        self.usage = usage
        self.ended = ended
        self.endCause = endCause
    }
}

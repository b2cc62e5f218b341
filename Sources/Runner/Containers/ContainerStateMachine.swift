import Glibc
import Model

/// One container's life on this node: which commands and notices count in which state.
///
/// What comes late or twice has no action, so a container is made, started and ended at most once.
struct ContainerStateMachine {
    /// What is known of a container that was made.
    struct Made: Equatable {
        /// The program's process; it may have ended before its monitor says so.
        var program: pid_t?
        /// Which guard it hangs on; `nil` when it does not end with one.
        var guardInstance: Guard.Instance?
    }

    enum Event {
        /// A `create` is queued: a missing log folder is yet to be made, rather than removed.
        case createQueued
        /// It is a command's turn.
        case command(ContainerCommand)
        case created(Made)
        /// The runtime is about to let the program go.
        case starting
        case exitFileAppeared
        case monitorDied
        case ended
        case removed
        /// Its log was deleted, on request or for its age.
        case logDeleted
        /// An earlier daemon made it, and its monitor lives.
        case adopted(Made, wasStarted: Bool)
        /// An earlier daemon made it, and its program has exited.
        case adoptedExit
    }

    enum Action: Equatable {
        case perform(ContainerCommand)
        case collectExit(Made)
        case investigateMonitor(Made, wasStarted: Bool)
        /// Let go of its image and devices.
        case release
    }

    private enum State {
        /// A command or an exit file has named it.
        case named
        case creating
        case created(Made)
        case started(Made)
        case ended
        /// It ended before it was made, or was found without a monitor.
        case aborted
        case forgotten
    }

    /// The life of a container that is not in the table.
    static let forgotten = ContainerStateMachine(state: .forgotten)
    /// The life of a container that has just been named.
    static let named = ContainerStateMachine(state: .named)

    private var state: State
    private(set) var expectsLog = false

    mutating func handle(_ event: Event) -> Action? {
        switch (state, event) {
        case (.named, .command(.create(let spec, let devices))):
            state = .creating
            return .perform(.create(spec, devices: devices))
        case (_, .command(let command)):
            if command == .removeLog { expectsLog = false }
            return admits(command) ? .perform(command) : nil
        case (.forgotten, _): break
        case (_, .createQueued): expectsLog = true
        case (.creating, .created(let made)): state = .created(made)
        case (.created(let made), .starting): state = .started(made)
        case (_, .adopted(let made, let wasStarted)):
            (state, expectsLog) = (wasStarted ? .started(made) : .created(made), true)
        case (_, .adoptedExit): (state, expectsLog) = (.ended, true)
        case (_, .exitFileAppeared): return made.map(Action.collectExit)
        case (_, .monitorDied): return made.map { .investigateMonitor($0, wasStarted: isRunning) }
        case (.named, .ended), (.creating, .ended): state = .aborted
        case (.created, .ended), (.started, .ended): state = .ended
        // A late command may have named it again, and no `remove` would follow.
        case (_, .removed), (.named, .logDeleted), (.aborted, .logDeleted):
            self = .forgotten
            return .release
        case (_, .created), (_, .starting), (_, .ended), (_, .logDeleted): break
        }
        return nil
    }

    /// What is known of it, from its creation to its end.
    var made: Made? {
        switch state {
        case .created(let made), .started(let made): made
        default: nil
        }
    }

    var isRunning: Bool { if case .started = state { true } else { false } }
    var isForgotten: Bool { if case .forgotten = state { true } else { false } }
    /// Whether it has ended, or is forgotten.
    var isOver: Bool { isForgotten || isPastCreation && made == nil }

    /// Whether it was made, or never will be.
    var isPastCreation: Bool {
        switch state {
        case .named, .creating, .forgotten: false
        case .created, .started, .ended, .aborted: true
        }
    }

    private func admits(_ command: ContainerCommand) -> Bool {
        switch command {
        // One that is there, or was, is not made again: nobody may take its place.
        case .create: false
        case .start: made != nil && !isRunning
        case .kill: made != nil
        case .pause, .resume, .holdSessions: isRunning
        case .signal, .stop, .noteEnd: !isOver
        case .remove, .removeLayer, .removeLog: true
        }
    }
}

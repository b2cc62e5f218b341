import Model
import Testing

@testable import Runner

@Suite struct ContainerStateMachineTests {
    typealias Event = ContainerStateMachine.Event
    typealias Action = ContainerStateMachine.Action

    static let made = ContainerStateMachine.Made(program: 7, guardInstance: 9)
    static let create = ContainerCommand.create(TaskSpec(command: ["true"]))
    static let removals: [ContainerCommand] = [.remove, .removeLayer, .removeLog]
    static let signals: [ContainerCommand] = [.signal(10), .stop(nil), .noteEnd(.handedBack)]

    /// A test case: the event sequences that lead to one container state, and how that state reacts
    /// to commands and events.
    struct Row: CustomTestStringConvertible {
        var testDescription: String
        var histories: [[Event]]
        var admitted: [ContainerCommand] = []
        var onExitFile: Action?
        var onMonitorDeath: Action?
        var onLogDeleted: Action?
        var onRemoved: Action? = .release
        var isRunning = false
        var isOver = false
        var isPastCreation = true
    }

    static let creating: [Event] = [.createQueued, .command(create)]
    static let created = creating + [.created(made)]
    static let started = created + [.command(.start), .starting]

    static let rows = [
        Row(
            testDescription: "named",
            histories: [[], [.createQueued], [.created(made)], [.starting]],
            admitted: [create] + signals, onLogDeleted: .release, isPastCreation: false),
        Row(
            testDescription: "creating", histories: [creating, creating + [.starting]],
            admitted: signals, isPastCreation: false),
        Row(
            testDescription: "created",
            histories: [
                created, created + [.command(.start)], [.adopted(made, wasStarted: false)],
            ],
            admitted: [.start, .kill] + signals, onExitFile: .collectExit(made),
            onMonitorDeath: .investigateMonitor(made, wasStarted: false)),
        Row(
            testDescription: "started",
            // The state stays "started" when an exit file appears, since the file may be
            // unreadable. Only the `ended` event changes it.
            histories: [
                started, started + [.exitFileAppeared], [.adopted(made, wasStarted: true)],
            ],
            admitted: [.kill] + signals, onExitFile: .collectExit(made),
            onMonitorDeath: .investigateMonitor(made, wasStarted: true), isRunning: true),
        Row(
            testDescription: "ended",
            histories: [
                started + [.ended], started + [.ended, .ended], created + [.ended, .starting],
                [.adoptedExit],
            ], isOver: true),
        Row(
            testDescription: "aborted",
            histories: [[.ended], creating + [.ended], creating + [.ended, .created(made)]],
            onLogDeleted: .release, isOver: true),
        Row(
            testDescription: "forgotten",
            histories: [
                started + [.removed], [.ended, .logDeleted], [.removed, .createQueued],
                [.removed, .ended],
            ], onRemoved: nil, isOver: true, isPastCreation: false),
    ]

    static func lifecycle(after events: [Event]) -> ContainerStateMachine {
        var lifecycle = ContainerStateMachine.named
        for event in events { _ = lifecycle.handle(event) }
        return lifecycle
    }

    @Test(arguments: rows)
    func `each state acts on its own events, and ignores the others`(row: Row) {
        for history in row.histories {
            let lifecycle = Self.lifecycle(after: history)
            func action(_ event: Event) -> Action? {
                var copy = lifecycle
                return copy.handle(event)
            }
            for command in [Self.create, .start, .kill] + Self.signals + Self.removals {
                let counts = (row.admitted + Self.removals).contains(command)
                #expect(
                    action(.command(command)) == (counts ? .perform(command) : nil), "\(history)")
            }
            #expect(action(.exitFileAppeared) == row.onExitFile, "\(history)")
            #expect(action(.monitorDied) == row.onMonitorDeath, "\(history)")
            #expect(action(.logDeleted) == row.onLogDeleted, "\(history)")
            #expect(action(.removed) == row.onRemoved, "\(history)")
            #expect(lifecycle.isRunning == row.isRunning, "\(history)")
            #expect(lifecycle.isOver == row.isOver, "\(history)")
            #expect(lifecycle.isPastCreation == row.isPastCreation, "\(history)")
        }
    }

    @Test(
        arguments: [
            ([], false), ([.command(.kill)], false), ([.createQueued], true),
            (creating + [.ended], true), ([.adopted(made, wasStarted: true)], true),
            ([.adoptedExit], true), ([.ended], false), (started + [.command(.removeLog)], false),
            (started + [.removed], false),
        ] as [([Event], Bool)])
    func `a log is expected from a queued creation until its removal`(
        events: [Event], expectsLog: Bool
    ) {
        #expect(Self.lifecycle(after: events).expectsLog == expectsLog)
    }
}

import APIClient
import Console
import Dispatch
import Glibc

/// Runs `client top`: polls the node, and reacts to keys and signals.
///
/// Polling is concurrent, so keys and redraws work while the node does not answer.
struct TopSession {
    private enum Event {
        case snapshot(TopSnapshot)
        case failure(String)
        case keys(String)
        case signal(Int32)
        case tick
    }

    /// How late a snapshot may be before the one on the screen counts as stale.
    private static let delayMax: Duration = .seconds(3)
    /// The maximum number of events buffered while the terminal accepts no output.
    private static let eventCountMax = 64

    private let node: Connection
    private let interval: Duration
    private var screen: FullScreen
    private var page: TopPage
    private var received = ContinuousClock.now
    private var failure: String?

    init(_ first: TopSnapshot, of node: Connection, interval: Duration, usesColor: Bool) {
        (self.node, self.interval) = (node, interval)
        screen = FullScreen(usesColor: usesColor)
        page = TopPage(first)
    }

    /// Runs until the user quits or a signal ends it, and restores the terminal in any case.
    mutating func run() async {
        let (events, queue) = AsyncStream<Event>.makeStream(
            bufferingPolicy: .bufferingNewest(Self.eventCountMax))
        let sources = ([SIGINT, SIGQUIT, SIGWINCH, SIGCONT] + SignalSources.ends).map { number in
            SignalSources.begin(number) { queue.yield(.signal(number)) }
        }
        defer { withExtendedLifetime(sources) {} }
        Keyboard.listen { queue.yield(.keys($0)) }
        await withDiscardingTaskGroup { [node, interval] group in
            group.addTask {
                while (try? await Task.sleep(for: interval)) != nil {
                    queue.yield(await Self.poll(node))
                }
            }
            group.addTask {
                repeat { queue.yield(.tick) } while (try? await Task.sleep(for: .seconds(1))) != nil
            }
            for await event in events {
                guard await handle(event), (try? draw()) != nil else { break }
            }
            screen.leave()
            group.cancelAll()
        }
    }

    private static func poll(_ node: Connection) async -> Event {
        do {
            return .snapshot(try await reporting { try await TopSnapshot(from: node) })
        } catch {
            return .failure(ClientFailure(error).message)
        }
    }

    /// Handles an event; returns `false` to quit.
    private mutating func handle(_ event: Event) async -> Bool {
        switch event {
        case .tick: break
        case .snapshot(let snapshot): (page.snapshot, received, failure) = (snapshot, .now, nil)
        case .failure(let cause): failure = cause
        case .signal(SIGWINCH): screen.invalidate()
        // The shell may have changed the terminal while the process was stopped.
        case .signal(SIGCONT): screen.leave()
        case .signal: return false
        case .keys(let text):
            for key in Keyboard.keys(in: text) {
                switch key {
                case "q", "Q", "\u{03}", "\u{1C}": return false
                case "\u{0C}": screen.invalidate()
                case "\u{1A}": await suspend()
                default: page.press(key)
                }
            }
        }
        return true
    }

    /// Suspends the client on Ctrl-Z, which the terminal does not do by itself in raw mode.
    private mutating func suspend() async {
        screen.leave()
        kill(0, SIGTSTP)
        // Wait until this process is stopped: another thread receives the signal.
        try? await Task.sleep(for: .milliseconds(200))
    }

    private mutating func draw() throws {
        let age = ContinuousClock.now - received
        let isLate = age > interval + Self.delayMax
        page.staleness = (failure ?? (isLate ? "\(node.name) does not answer" : nil)).map {
            (age, $0)
        }
        let (width, height) = FullScreen.size
        try screen.draw(page.lines(width: width, height: height))
    }
}

import CShims
import Glibc

/// A program to start, with its arguments and settings.
///
/// The child starts with no signals blocked. Otherwise it would inherit a worker thread's mask,
/// which blocks them all, and Ctrl-C would not reach it.
package struct Invocation {
    /// The child's process group; the values are those of `magpie_group`.
    package enum Group: UInt32 {
        case callers, own, foreground, ownSession
    }

    /// Which signals the child ignores; the values are those of `magpie_ignored`.
    package enum IgnoredSignals: UInt32 {
        case callers, nothing
        /// Ignores SIGINT, SIGQUIT, SIGHUP and SIGTERM, which the caller's process group may get.
        case terminating
    }

    let words: [[UInt8]]
    /// The child's variables, each as `NAME=VALUE`; `nil` for the caller's.
    package var environment: [[UInt8]]?
    /// Where the program is looked up, as by `execvp`; `nil` if it is given as a path.
    package var searchPath: [UInt8]?
    /// The child's working directory; `nil` for the caller's.
    package var directory: String?
    /// The child's standard streams; `nil` for `/dev/null`.
    package var input, output, errors: Descriptor?
    /// An additional descriptor, which the child gets as number 3.
    package var extra: Descriptor?
    /// Whether the child closes all descriptors except its standard streams and `extra`.
    package var closesOthers = false
    /// The child's process group, which decides whether the terminal's signals reach it.
    package var group = Group.callers
    /// The signals that the child ignores; all others have their default action.
    package var ignoredSignals = IgnoredSignals.callers
    /// The signal that the child gets when the thread that spawned it exits; 0 for none.
    package var parentDeathSignal: Int32 = 0
    /// The child's soft resource limits by `RLIMIT_` number, capped at the hard limits.
    package var softLimits: [(resource: Int32, value: UInt64)] = []
    /// The name of an extra variable that is set to the child's process ID.
    package var processIDVariable: String?
    private var pipeEnds: [Descriptor] = []

    /// The `searchPath` of `execvp` where `PATH` is not set.
    package static let defaultSearchPath = Array("/bin:/usr/bin".utf8)

    /// Makes an invocation from a program's path and arguments, which need not be UTF-8.
    package init(bytes words: [[UInt8]], environment: [String: String]? = nil) {
        self.words = words
        self.environment = environment?.map { Array("\($0.key)=\($0.value)".utf8) }
    }

    /// Makes an invocation from a program's path and arguments.
    package init(_ words: [String], environment: [String: String]? = nil) {
        self.init(bytes: words.map { Array($0.utf8) }, environment: environment)
    }

    /// Makes an invocation whose program is looked up on the caller's `PATH`.
    package init(searching words: [String]) {
        self.init(words)
        let path = getenv("PATH").map { UnsafeRawBufferPointer(start: $0, count: strlen($0)) }
        searchPath = path.map { Array($0) } ?? Self.defaultSearchPath
    }

    /// Describes a helper that inherits no descriptor, signal setting or variable from the daemon.
    package init(helper path: String, _ arguments: [String], environment: [String] = []) {
        self.init([path] + arguments)
        let hasPath = environment.contains { $0.hasPrefix("PATH=") }
        let settings = (hasPath ? [] : ["PATH=\(Programs.usualPath)"]) + environment
        self.environment = settings.map { Array($0.utf8) }
        (group, ignoredSignals, closesOthers) = (.ownSession, .nothing, true)
    }

    /// The program's name, for messages.
    package var name: String { String(decoding: words[0], as: UTF8.self) }

    /// Connects a child's stream to a pipe, and returns our end; `start` closes the child's end.
    package mutating func pipe(_ stream: WritableKeyPath<Self, Descriptor?>) throws(SystemError)
        -> Descriptor
    {
        let (reader, writer) = try Descriptor.pipe()
        let (near, far) = stream == \Self.input ? (writer, reader) : (reader, writer)
        self[keyPath: stream] = far
        pipeEnds.append(far)
        return near
    }

    /// Starts the program; after an error there is no process.
    package func start() throws(SystemError) -> Child {
        let strings = CStrings()
        defer { withExtendedLifetime(strings) { for end in pipeEnds { end.close() } } }
        var launch = magpie_launch(
            paths: strings.list(paths), arguments: strings.list(words),
            environment: environment.map(strings.list) ?? environ,
            directory: directory.flatMap { strings.copy(Array($0.utf8)) },
            id_variable: processIDVariable.flatMap { strings.copy(Array($0.utf8)) },
            streams: (
                input?.number ?? -1, output?.number ?? -1, errors?.number ?? -1, extra?.number ?? -1
            ),
            group: magpie_group(group.rawValue), ignored: magpie_ignored(ignoredSignals.rawValue),
            death_signal: parentDeathSignal, closes_others: closesOthers,
            runs_scripts: searchPath != nil)
        let limits = softLimits.map { magpie_limit(resource: $0.resource, value: $0.value) }
        let id = magpie_start(&launch, limits, limits.count)
        guard id > 0 else { throw Files.failure("start", name) }
        return Child(id: id)
    }

    /// Replaces this process with the program (`execve`), and returns only if that fails.
    ///
    /// It uses only the invocation's arguments and environment; blocked signals stay blocked.
    package func replaceCaller() -> SystemError {
        withExtendedLifetime(CStrings()) { strings in
            execve(name, strings.list(words), environment.map(strings.list) ?? environ)
            return Files.failure("run", name)
        }
    }

    /// The paths to try, in order; an empty `PATH` entry means `.`.
    private var paths: [[UInt8]] {
        let (program, slash) = (words[0], UInt8(ascii: "/"))
        guard let searchPath, !program.isEmpty, !program.contains(slash) else { return [program] }
        return searchPath.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
            .map { ($0.isEmpty ? [UInt8(ascii: ".")] : Array($0)) + [slash] + program }
    }
}

/// C strings that stay valid for this object's lifetime.
private final class CStrings {
    private var blocks: [UnsafeMutableRawPointer] = []

    deinit { for block in blocks { block.deallocate() } }

    func copy(_ bytes: [UInt8]) -> UnsafeMutablePointer<CChar>? { keep(FileName(bytes).text) }

    func list(_ all: [[UInt8]]) -> UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> {
        keep(all.map(copy) + [nil])
    }

    private func keep<Element>(_ elements: [Element]) -> UnsafeMutablePointer<Element> {
        let block = UnsafeMutablePointer<Element>.allocate(capacity: elements.count)
        block.initialize(from: elements, count: elements.count)
        blocks.append(UnsafeMutableRawPointer(block))
        return block
    }
}

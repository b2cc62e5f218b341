import Foundation
import OperatingSystem
import Synchronization

/// A short text that the client saves on this machine, ignoring I/O errors.
package struct Memo: Sendable {
    private let path: String?
    /// How long a change waits for another client's, which may be stopped, before it goes ahead.
    private var patience: Duration = .seconds(2)

    /// The tasks that were submitted last.
    package static let lastTask = Memo("last")
    /// The advice that is given only once.
    package static let advice = Memo("advice")
    /// The local symlinks that downloads may follow, since the user named them.
    package static let links = Memo("links")
    /// What the tasks of projects have looked for in the home.
    package static let lookups = Memo("lookups")
    /// The paths outside their projects that the user has agreed to upload.
    package static let confirmations = Memo("confirmed", in: "XDG_CONFIG_HOME", or: ".config")

    /// What the tasks of projects have left in the home of the user with these variables.
    package static func results(_ variables: [String: String]) -> Memo {
        Memo("results", variables: variables)
    }

    /// The maximum number of saved lines; the oldest are dropped first.
    private static let lineCountMax = 4_096

    private static let isReadOnly = Atomic(false)

    /// Keeps this process from saving anything, so that a dry run uses up no advice.
    package static func makeReadOnly() { isReadOnly.store(true, ordering: .relaxed) }

    private init(
        _ name: String, in variable: String = "XDG_CACHE_HOME", or usual: String = ".cache",
        variables: [String: String] = ProcessInfo.processInfo.environment
    ) {
        path = LocalPath.base(variable, or: usual, variables).map {
            "\($0)/magpie/\(name)"
        }
    }

    /// A memo in any file.
    init(at path: String, patience: Duration) { (self.path, self.patience) = (path, patience) }

    /// The saved lines.
    package var lines: [String] { path.map { LocalPath($0).lines } ?? [] }

    /// Changes the saved lines while no other client does; returns whether that succeeded.
    @discardableResult
    package func update(_ change: ([String]) -> [String]) -> Bool {
        guard let path, !Self.isReadOnly.load(ordering: .relaxed) else { return false }
        let (folder, draft) = (LocalPath(path).parent, "\(path).\(getpid())")
        for each in [folder.parent, folder] { mkdir(each.path, 0o700) }
        let lock = lock("\(path).lock")
        defer { withExtendedLifetime(lock) { _ = unlink(draft) } }
        let text = change(lines).suffix(Self.lineCountMax).map { "\($0)\n" }.joined()
        return (try? Files.write(text: text, to: draft)) != nil && rename(draft, path) == 0
    }

    /// Adds lines, and returns those that are new.
    package func add(_ more: [String]) -> [String] {
        let known = more.isEmpty ? [] : lines
        var new = more.filter { !known.contains($0) }
        guard !new.isEmpty else { return [] }
        update { lines in
            new.removeAll(where: lines.contains)
            return lines + new
        }
        return new
    }

    /// Locks a file until the result is released; where that is impossible, it goes on.
    private func lock(_ path: String) -> Descriptor? {
        guard let file = Descriptor(path: path, O_RDWR | O_CREAT) else { return nil }
        let deadline = ContinuousClock.now + patience
        while flock(file.number, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK, .now < deadline {
            usleep(1_000)
        }
        return file
    }
}

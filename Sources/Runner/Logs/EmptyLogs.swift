import Foundation
import Glibc
import Model

/// Remembers which expired logs were empty, so that they are not reported as lost.
///
/// Each task has one symlink, whose target text lists the attempts with empty logs. This is cheap:
/// a short symlink takes no disk block, and the directory of symlinks is never listed.
final class EmptyLogs: Sendable {
    private let directory: String
    private let lock = NSLock()

    init(directory: String) { self.directory = directory }

    /// Whether an attempt's log is known to have been empty.
    func contains(_ id: ContainerID) -> Bool {
        lock.withLock { tokens(of: id.task).contains(id.token) }
    }

    /// Records an empty log; returns whether the write succeeded.
    func add(_ id: ContainerID) -> Bool {
        lock.withLock {
            try? Files.makeDirectory(directory)
            let all = Set(tokens(of: id.task) + [id.token]).sorted()
            return write(all.suffix(RetainedLogs.attemptsMax), of: id.task)
        }
    }

    /// Forgets an attempt, and the earlier attempts of its task.
    func remove(upTo id: ContainerID) {
        lock.withLock {
            let known = tokens(of: id.task)
            if !known.isEmpty { _ = write(known.filter { $0 > id.token }, of: id.task) }
        }
    }

    private func tokens(of task: TaskID) -> [FencingToken] {
        (Files.linkTarget("\(directory)/\(task)") ?? "").split(separator: ",").compactMap {
            let parts = $0.split(separator: ".")
            guard parts.count == 2, let generation = UInt32(parts[0]), let index = UInt64(parts[1])
            else { return nil }
            return FencingToken(generation: generation, index: index)
        }
    }

    private func write(_ tokens: [FencingToken], of task: TaskID) -> Bool {
        let path = "\(directory)/\(task)"
        unlink(path)
        return tokens.isEmpty || symlink(tokens.map { "\($0)" }.joined(separator: ","), path) == 0
    }
}

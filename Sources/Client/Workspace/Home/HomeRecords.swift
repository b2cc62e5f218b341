import Console
package import ControlAPI
import Foundation
import Glibc
import Model
import OperatingSystem

/// This machine's record of the home-folder paths that the user gave for each submission.
///
/// Only this record lets a download write outside the project; a task's spec comes from the
/// cluster, and is not trusted.
package struct HomeRecords {
    /// The maximum number of submissions on record; the least recently used are removed first.
    static let countMax = 10_000

    private let folder: String

    /// Locates the records; `nil` if the user has no home folder.
    package init?(_ variables: [String: String] = ProcessInfo.processInfo.environment) {
        guard let base = LocalPath.base("XDG_STATE_HOME", or: ".local/state", variables) else {
            return nil
        }
        folder = "\(base)/magpie"
    }

    /// The home paths recorded for a task, or for its array or schedule.
    func paths(of task: TaskView) -> [HomePath] {
        for case let file? in [task.id, task.schedule].map({ $0.flatMap(file(of:)) }) {
            guard let text = Files.text(file) else { continue }
            utimes(file, nil)
            let fields = text.split(separator: "\0").map(String.init)
            return stride(from: 1, to: fields.count, by: 2).map {
                HomePath(name: fields[$0 - 1], real: fields[$0])
            }
        }
        return []
    }

    /// Records a submission's home-folder paths; returns whether they were saved.
    @discardableResult
    func record(_ paths: [HomePath], for id: String) -> Bool {
        guard let file = file(of: id), !paths.isEmpty else { return true }
        let parent = LocalPath(file).parent.path
        try? Files.makeDirectory(parent)
        // Prune old records in only 1% of runs, since listing thousands of them is slow.
        if Int.random(in: 0..<100) == 0 {
            let files = Files.names(in: parent).map {
                (Files.written("\(parent)/\($0)")?.milliseconds ?? 0, $0)
            }
            for (_, name) in files.sorted(by: >).dropFirst(Self.countMax) {
                unlink("\(parent)/\(name)")
            }
        }
        return (try? Files.write(text: paths.map { "\($0.name)\0\($0.real)\0" }.joined(), to: file))
            != nil
    }

    /// Copies a task's record to its retry, whose downloads may then write the same home paths.
    package func copy(of task: TaskView, for retry: String) { record(paths(of: task), for: retry) }

    /// The version number of the project's persistent `~/.cache` on nodes; `isCleared` raises it.
    func cacheGeneration(of project: Project, isCleared: Bool) -> UInt32 {
        let file = "\(folder)/caches/\(project.key(for: "cache"))"
        let known = Files.text(file).flatMap { UInt32($0) } ?? 0
        guard isCleared else { return known }
        // Base the new cache generation on the current time, so that it also exceeds any generation
        // set on the user's other machines.
        let next = max(UInt32(clamping: UInt64(known) + 1), UInt32(clamping: time(nil)))
        try? Files.makeDirectory("\(folder)/caches")
        try? Files.write(text: "\(next)", to: file)
        return next
    }

    private func file(of id: String) -> String? {
        TaskID(MemberID(id)?.array ?? id).map { "\(folder)/named/\($0)" }
    }
}

import Console
import ControlAPI
import Glibc
import Model
import OperatingSystem

/// The places outside its project that a task's results may go to, as this machine has recorded them.
///
/// Only this record lets a download write there; a task's spec comes from the cluster, and is not trusted.
struct HomeRecord {
    /// The paths that the user has named.
    var paths: [HomePath] = []
    /// The real path of the home, if the task's other files there are results too.
    var home: String?

    /// The name under which `home` is stored among the paths.
    private static let homeName = "~"

    /// Records it for a submission; returns whether it was saved.
    @discardableResult
    func save(for id: String) -> Bool {
        let all = paths + [home.map { HomePath(name: Self.homeName, real: $0) }].compactMap { $0 }
        guard !all.isEmpty, let record = TaskRecord(of: id) else { return true }
        let text = all.map { "\($0.name)\0\($0.real)\0" }.joined()
        return (try? Files.write(text: text, to: record.prepare(.places))) != nil
    }
}

extension HomeRecord {
    /// Reads the record of a task, or of its array or schedule.
    init(of task: TaskView) {
        for case let record? in [task.id, task.schedule].map({ $0.flatMap(TaskRecord.init) }) {
            guard case let file = record.path(of: .places), let text = Files.text(file) else {
                continue
            }
            utimes(file, nil)
            let fields = text.split(separator: "\0").map(String.init)
            let all = stride(from: 1, to: fields.count, by: 2).map {
                HomePath(name: fields[$0 - 1], real: fields[$0])
            }
            paths = all.filter { $0.name != Self.homeName }
            home = all.first { $0.name == Self.homeName }?.real
            return
        }
    }
}

extension Project {
    /// The version number of the project's persistent `~/.cache` on nodes; `isCleared` raises it.
    func cacheGeneration(isCleared: Bool) -> UInt32 {
        guard let folder = LocalUser.current.statePath else { return 0 }
        let file = "\(folder)/caches/\(key(for: "cache"))"
        let known = Files.text(file).flatMap { UInt32($0) } ?? 0
        guard isCleared else { return known }
        // Base the new cache generation on the current time, so that it also exceeds any generation
        // set on the user's other machines.
        let next = max(UInt32(clamping: UInt64(known) + 1), UInt32(clamping: time(nil)))
        try? Files.makeDirectory("\(folder)/caches")
        try? Files.write(text: "\(next)", to: file)
        return next
    }
}

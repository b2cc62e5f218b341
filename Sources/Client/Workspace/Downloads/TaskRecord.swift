import Console
import ControlAPI
import Glibc
import Model
import OperatingSystem

/// What this machine knows of a task that it has submitted, and cannot learn from the cluster.
///
/// Each part is a file `ID.PART` in one folder, since clients change the parts separately.
struct TaskRecord {
    /// The parts of a record; each raw value is also the folder in which 0.8.0 kept that part.
    enum Part: String, CaseIterable {
        /// The places outside the project that a download may write.
        case places = "named"
        /// The tasks that a retry repeats.
        case retried = "retries"
        /// What `--sync` has exchanged.
        case sync
    }

    private let state: String
    private let id: TaskID

    /// How many parts are kept of each kind; the least recently used go first.
    private static func countMax(of part: Part) -> Int { part == .sync ? 256 : 10_000 }

    /// Locates the record of a task, or of a member's array; `nil` without a home.
    init?(of id: String) {
        guard let state = LocalUser.current.statePath, let id = TaskID(MemberID(id)?.array ?? id)
        else { return nil }
        (self.state, self.id) = (state, id)
    }

    /// The path of a part, which need not exist.
    func path(of part: Part) -> String {
        // A part that 0.8.0 has written stays in place, where a client that still runs may update it.
        let released = "\(state)/\(part.rawValue)/\(id)"
        return Files.exists(released) ? released : "\(state)/tasks/\(id).\(part.rawValue)"
    }

    /// The path for a new part, once there is room for it.
    func prepare(_ part: Part) throws -> String {
        try Files.makeDirectory("\(state)/tasks")
        // Listing thousands of records is slow, and an ordinary run writes one.
        guard part != .places || Int.random(in: 0..<100) == 0 else { return path(of: part) }
        let ages = Self.all(part).map { (Files.status($0.path)?.modifiedNanoseconds ?? 0, $0.path) }
        for (_, path) in ages.sorted(by: >).dropFirst(Self.countMax(of: part) - 1) { unlink(path) }
        return path(of: part)
    }

    /// The tasks that have this part, oldest first.
    static func all(_ part: Part) -> [(id: String, path: String)] {
        guard let state = LocalUser.current.statePath else { return [] }
        let (ending, released) = (".\(part.rawValue)", "\(state)/\(part.rawValue)")
        let own = Files.names(in: "\(state)/tasks").filter { $0.hasSuffix(ending) }.map {
            (String($0.dropLast(ending.count)), "\(state)/tasks/\($0)")
        }
        return (Files.names(in: released).map { ($0, "\(released)/\($0)") } + own).sorted {
            $0 < $1
        }
    }
}

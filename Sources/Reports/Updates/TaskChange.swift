package import Model
package import Table

/// The latest change of one of a task's settings, or its cancel.
package struct TaskChange: Hashable, Sendable {
    /// What was changed.
    package let setting: TaskUpdates.Setting
    /// What the author did, such as "set the priority to 5".
    package let text: String
    /// The name of the user or token.
    package let author: String
    /// When it was done.
    package let time: WallTime

    /// A task's changes, oldest first.
    static func all(of record: TaskRecord) -> [TaskChange] {
        guard let updates = record.updates else { return [] }
        return TaskUpdates.Setting.allCases.compactMap { setting in
            updates[setting].map {
                TaskChange(
                    setting: setting, text: text(of: $0, setting, record), author: $0.author,
                    time: $0.stamp)
            }
        }.sorted { ($0.time, $0.setting.rawValue) < ($1.time, $1.setting.rawValue) }
    }

    private static func text(
        of register: TaskUpdates.Register, _ setting: TaskUpdates.Setting, _ record: TaskRecord
    ) -> String {
        let isOn = register.value != 0
        switch setting {
        case .priority: return "set the priority to \(register.value)"
        case .first: return isOn ? "put it first" : "put it back in line"
        case .hold: return isOn ? "held it" : "released it"
        case .parallelMax: return "set --max-parallel to \(register.value)"
        case .cancel: return "canceled it"
        case .timeLimit:
            let limit = register.timeLimit?.shortText
            guard register.timeLimit != record.spec.timeLimit else {
                return limit.map { "set the time limit to \($0)" } ?? "removed the time limit"
            }
            let fate = record.timeLimitAnswer?.obstacle == nil ? "not confirmed" : "refused"
            return "asked for \(limit.map { "a time limit of \($0)" } ?? "no time limit") (\(fate))"
        }
    }
}

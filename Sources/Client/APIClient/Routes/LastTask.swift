import Console
import ControlAPI

/// Resolves `@last` to the latest task submitted from this project, or else to the latest submitted
/// from this machine.
enum LastTask {
    /// How many projects are remembered.
    private static let countMax = 64

    static var id: String? {
        let (lines, own) = (Memo.lastTask.lines.compactMap(\.keyAndValue), project)
        return (lines.last { $0.value == own } ?? lines.last)?.key
    }

    static func note(_ task: TaskView) {
        guard task.labels?.contains(where: { $0.hasPrefix(TypedCommand.workerLabel) }) != true
        else { return }
        let own = project ?? ""
        Memo.lastTask.update { lines in
            lines.filter { $0.keyAndValue?.value != own }.suffix(countMax - 1)
                + ["\(task.id)=\(own)"]
        }
    }

    private static var project: String? {
        LocalPath(LocalPath(".").destination).ancestry.first {
            LocalPath("\($0)/magpie.toml").type != nil
        }.map(Shell.quoted)
    }
}

import ControlAPI
import Model

/// Warns if a command's use of the uploaded folder's local path will fail in the task, where that
/// path is only a symlink to `/work`.
struct FolderLinkNotice {
    let command: [String]
    let environment: [String]

    /// Programs that do not follow a symlink given as an argument.
    private static let walkers: Set<Substring> = ["find", "tar", "du", "cp", "rsync"]

    /// A warning if the command uses the folder's local `path` in a way that fails in the task,
    /// where the folder is `/work`; otherwise `nil`.
    func text(for path: String) -> String? {
        guard path != TaskFiles.directory else { return nil }
        if path.lies(in: TaskFiles.directory) {
            guard (command + environment).contains(where: { $0.contains(path) }) else { return nil }
            return "in the task this folder is \(TaskFiles.directory), so \(path) is a new folder "
                + "inside it; use a relative path"
        }
        let words = command.flatMap { $0.split { $0.isWhitespace || "\"';|&()".contains($0) } }
        guard command.contains(path) || words.contains(path[...]),
            let program = words.first(where: Self.walkers.contains)
        else { return nil }
        return "in the task \(path) is a link to \(TaskFiles.directory), which \(program) may not "
            + "follow; write . or \(path)/."
    }
}

import ControlAPI
import FileTrees

/// Says which option sends what a failed task may have missed.
struct LeftBehind: Sendable {
    /// The absolute path of an environment that was not sent.
    var environment: String?
    /// The uploads, among which `--here` is the one with ignore rules.
    var sources: [PackSource] = []

    /// How many folders the line names.
    private static let folderCountMax = 3

    /// One line; `nil` if nothing was left behind, or the task has ended for another reason.
    func hint(for task: TaskView) -> String? {
        // 125 is Magpie's own failure, and higher codes than 127 are signals and limits.
        guard task.state == "failed", let code = task.exitCode, (1...127).contains(code),
            code != 125, !task.outOfMemory
        else { return nil }
        let all = ignoredFolders(for: task.command)
        let folders = all.prefix(Self.folderCountMax).map {
            RunLine.quoted($0.hasPrefix("-") ? "./\($0)" : $0)
        }
        var things = environment.map { ["the environment \(RunLine.quoted($0))"] } ?? []
        if !folders.isEmpty {
            let more = all.count > folders.count ? " and \(all.count - folders.count) more" : ""
            things.append(
                "the ignored folder\(all.count > 1 ? "s" : "") "
                    + folders.joined(separator: ", ") + more)
        }
        guard !things.isEmpty else { return nil }
        let options = (environment == nil ? [] : ["--with-env"]) + folders.map { "--upload \($0)" }
        let (verb, object) = options.count > 1 ? ("were", "them") : ("was", "it")
        return
            "\(things.joined(separator: " and ")) \(verb) not sent; if the task needs \(object), "
            + "add: \(options.joined(separator: " "))"
    }

    /// Those that the command mentions come first.
    private func ignoredFolders(for command: [String]) -> [String] {
        guard let here = sources.first(where: \.usesIgnoreRules),
            let found = try? UnsentFolders.below(here.path, sentBy: sources)
        else { return [] }
        let names = found.filter { path in !here.omittedPaths.contains { $0.contains(path) } }
            .map(\.description)
        let mentioned = names.filter { name in command.contains { $0.contains(name) } }
        return mentioned + names.filter { !mentioned.contains($0) }
    }
}

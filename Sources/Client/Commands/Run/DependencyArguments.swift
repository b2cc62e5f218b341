import Workspace
import ArgumentParser
import Console
import ControlAPI
import FileTrees

/// The flags of `client run` that make the task wait for others.
struct DependencyArguments: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Start when these tasks or arrays are complete. If one ends in another way, this "
                + "task is canceled. In a project, it starts from the files that your own steps wrote. Takes IDs or names, separated by commas. Repeatable.",
            valueName: "tasks"))
    var after: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these tasks have ended in any way. Repeatable.", valueName: "tasks"))
    var afterAny: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these tasks have failed or were lost. Repeatable.", valueName: "tasks"))
    var afterFailure: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these tasks have started or ended. Repeatable.", valueName: "tasks"))
    var afterStart: [String] = []
    @Option(
        help: ArgumentHelp(
            "Start when these arrays have ended, and run only the members whose index is complete "
                + "in them. Repeatable.", valueName: "arrays"))
    var afterMember: [String] = []

    /// The dependencies, including those of `--upload-from`; task names are not yet resolved.
    func parents(uploads: [String], in project: Project?) throws -> [DependencyView] {
        var all =
            try Self.parse(after, "--after", nil) + Self.parse(afterAny, "--after-any", "any")
            + Self.parse(afterFailure, "--after-failure", "failure")
        all += try Self.parse(afterStart, "--after-start", "start")
        all += try Self.parse(afterMember, "--after-member", "member")
        return try all + uploads.map { try Self.upload($0, in: project) }
    }

    private static func parse(_ lists: [String], _ flag: String, _ condition: String?) throws
        -> [DependencyView]
    {
        try lists.flatMap { $0.fields(separatedBy: ",") }.flatMap { field in
            // Split at whitespace too, to accept "$(client list -o name)".
            let names = field.unicodeScalars.split(whereSeparator: \.properties.isWhitespace)
            guard !names.isEmpty else { throw missingTask(flag) }
            return names.map { DependencyView(task: String($0), condition: condition) }
        }
    }

    private static func upload(_ word: String, in project: Project?) throws -> DependencyView {
        let fields = word.fields(separatedBy: ":")
        guard let task = fields.first, !task.isEmpty else { throw missingTask("--upload-from") }
        do {
            let text = fields.dropFirst().joined(separator: ":")
            let path = try TreePath(project?.place(of: text) ?? text)
            return DependencyView(task: task, upload: path.isRoot ? "" : path.description)
        } catch {
            throw ClientFailure(run: "--upload-from \(word): \(error)")
        }
    }

    private static func missingTask(_ flag: String) -> ClientFailure {
        ClientFailure(
            run: "\(flag): a task ID is empty; check that the command that printed it succeeded")
    }
}

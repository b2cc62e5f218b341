import APIClient
import Console
import ControlAPI
import JobRuntime
import Model
import Workspace

/// The value of `--dependency`.
struct JobDependencies {
    /// Slurm's dependency types; the raw values are their names in Magpie's API.
    private enum Condition: String, CaseIterable {
        case afterok = "success"
        case afterany = "any"
        case afternotok = "failure"
        case after = "start"
        case aftercorr = "member"
    }

    private var parents: [(job: JobID, condition: Condition)] = []
    private var isSingleton = false

    init(_ text: String) throws {
        func refusal(_ advice: String) -> ClientFailure {
            ClientFailure("--dependency \(text) is not supported: \(advice)")
        }
        guard !text.contains("?") else { throw refusal("all conditions must hold; use commas") }
        guard !text.contains("+") else { throw refusal("for a delay, use --begin or sleep") }
        for item in text.fields(separatedBy: ",") where !item.isEmpty {
            guard item != "singleton" else {
                isSingleton = true
                continue
            }
            let words = (UInt32(item) == nil ? item : "afterany:\(item)").fields(separatedBy: ":")
            guard let condition = Condition.allCases.first(where: { "\($0)" == words[0] }) else {
                throw refusal("use after, afterok, afterany, afternotok, aftercorr or singleton")
            }
            guard words.count > 1, !words.contains("") else {
                throw ClientFailure("Job dependency problem: \(item) lacks a job ID")
            }
            parents += try words.dropFirst().map { (try JobID($0), condition) }
        }
        guard parents.allSatisfy({ $0.job.members == nil }) else {
            throw refusal("a job can wait only for a whole array")
        }
    }

    /// Looks up the jobs to wait for, and returns them as API dependencies.
    func find(
        name: String, submitter: String?, isArray: Bool, in folder: JobFolder,
        _ connection: Connection
    ) async throws -> [DependencyView] {
        var found: [DependencyView] = []
        for (job, wanted) in parents {
            guard let task = try await job.task(connection) else {
                throw ClientFailure("Job dependency problem: there is no job \(job.number)")
            }
            // As in Slurm, unless both jobs are arrays, aftercorr acts like afterok.
            let lacksMembers = wanted == .aftercorr && (!isArray || task.array == nil)
            found += try Self.awaiting(task, by: lacksMembers ? .afterok : wanted, in: folder)
        }
        guard isSingleton else { return Self.ordered(found) }
        let namesakes = TaskFilter(labels: [JobLabel.name.setting(name)])
        let earlier = try await connection.tasks(
            in: RunState.open, namesakes, submitter: submitter,
            window: TaskWindow(limit: max(1, Dependency.countMax - parents.count))
        ) { $0.id }
        var ids = earlier.items.sorted()
        if !folder.isShared, let id = ids.popLast(),
            let newest = try await connection.task(ifKept: id)
        {
            found += try Self.awaiting(newest, by: .afterany, in: folder)
        }
        found += ids.map { DependencyView(task: $0, condition: Condition.afterany.rawValue) }
        return Self.ordered(found)
    }

    /// Sorts by condition, as `client run` does; dependencies that pass on files come last.
    private static func ordered(_ all: [DependencyView]) -> [DependencyView] {
        Condition.allCases.flatMap { kind in
            all.filter { $0.upload == nil && $0.condition ?? "success" == kind.rawValue }
        } + all.filter { $0.upload != nil }
    }

    /// Builds the dependencies on one parent job; outside a shared folder, they also give the new
    /// job the parent's files.
    private static func awaiting(_ parent: TaskView, by option: Condition, in folder: JobFolder)
        throws
        -> [DependencyView]
    {
        let wait = DependencyView(
            task: parent.id, condition: option == .afterok ? nil : option.rawValue)
        let upload = DependencyView(task: parent.id, upload: "")
        guard !folder.isShared, parent.spec?.files != nil else { return [wait] }
        let number = JobNumber.of(parent.id)
        switch option {
        // A project's job gets the files of its parents as a task of `client run` does.
        case .afterok: return folder.project == nil ? [upload] : [wait]
        case .aftercorr:
            throw ClientFailure(
                "--dependency aftercorr is not supported outside a shared folder: the members "
                    + "would lack the files of job \(number); use afterok")
        // If the parent ran in another folder, don't take its files: they would replace this job's.
        case _
        where folder.project == nil
            ? parent.jobFolder != folder.path : parent.spec?.resultFolder != folder.top:
            return [wait]
        case _
        where option != .after && parent.command.first == TaskClient.supervisor:
            return [wait, upload]
        case .afterany where folder.project != nil, .afternotok where folder.project != nil:
            return [wait]
        default:
            Output.error(
                "warning: the job will lack the files of job \(number); to have them, use afterok or a shared folder"
            )
            return [wait]
        }
    }
}

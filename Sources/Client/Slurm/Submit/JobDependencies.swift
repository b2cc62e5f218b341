import ControlAPI
import Model

/// The value of `--dependency`.
struct JobDependencies {
    private var parents: [(job: JobID, option: String)] = []
    private var isSingleton = false

    /// The option of `client run` for each of Slurm's conditions.
    private static let conditions = [
        "afterok": "--after", "afterany": "--after-any", "afternotok": "--after-failure",
        "after": "--after-start", "aftercorr": "--after-member",
    ]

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
            guard let option = Self.conditions[words[0]] else {
                throw refusal("use after, afterok, afterany, afternotok, aftercorr or singleton")
            }
            guard words.count > 1, !words.contains("") else {
                throw ClientFailure("Job dependency problem: \(item) lacks a job ID")
            }
            parents += try words.dropFirst().map { (try JobID($0), option) }
        }
        guard parents.allSatisfy({ $0.job.members == nil }) else {
            throw refusal("a job can wait only for a whole array")
        }
    }

    /// Finds the parents, and returns the options of `client run` that wait for them.
    func runOptions(
        name: String, submitter: String?, isArray: Bool, in folder: JobFolder,
        _ connection: Connection
    ) async throws -> [String] {
        var options: [String] = []
        for (job, wanted) in parents {
            guard let task = try await job.task(connection) else {
                throw ClientFailure("Job dependency problem: there is no job \(job.number)")
            }
            // As in Slurm, a job without a counterpart needs the success of the whole parent.
            let lacksMembers = wanted == "--after-member" && (!isArray || task.array == nil)
            options += try Self.awaiting(task, by: lacksMembers ? "--after" : wanted, in: folder)
        }
        guard isSingleton else { return options }
        let namesakes = TaskFilter(labels: [JobLabel.name.setting(name)])
        let earlier = try await connection.tasks(
            in: TaskState.open, namesakes, submitter: submitter,
            window: TaskWindow(limit: max(1, Dependency.countMax - parents.count))
        ) { $0.id }
        var ids = earlier.items.sorted()
        if !folder.isShared, let id = ids.popLast(),
            let newest = try await JobList(connection).view(of: id)
        {
            options += try Self.awaiting(newest, by: "--after-any", in: folder)
        }
        return options + ids.map { "--after-any=\($0)" }
    }

    /// A job with a copy of its folder also gets the parent's files, which it would find in a shared one.
    private static func awaiting(_ parent: TaskView, by option: String, in folder: JobFolder) throws
        -> [String]
    {
        let (wait, upload) = ("\(option)=\(parent.id)", "--upload-from=\(parent.id)")
        guard !folder.isShared, parent.spec?.files != nil else { return [wait] }
        let number = JobID.number(of: parent.id)
        switch option {
        case "--after": return [upload]
        case "--after-member":
            throw ClientFailure(
                "--dependency aftercorr is not supported outside a shared folder: the members "
                    + "would lack the files of job \(number); use afterok")
        // The files of another project must not replace this one's.
        case _ where parent.jobFolder != folder.path: return [wait]
        case _
        where parent.array == nil && option != "--after-start"
            && parent.command.first == TaskClient.supervisor:
            return [wait, upload]
        default:
            Output.error(
                "warning: the job will lack the files of job \(number); to have them, use afterok or a shared folder"
            )
            return [wait]
        }
    }
}

import APIClient
import Console
import ControlAPI
import Foundation
import Glibc
import JobRuntime
import OperatingSystem
import Submission
import Workspace

/// A job that is ready to be submitted, with its task's ID chosen.
struct JobSubmission {
    let connection: Connection
    let plan: JobPlan
    let folder: JobFolder
    private(set) var request: RunRequest

    /// Queries the cluster to resolve the job's options, and enters the job's folder.
    init(
        _ arguments: SlurmArguments, _ work: JobPlan.Work, name: String, for tool: SlurmTool
    ) async throws {
        let dependencies = try JobDependencies(arguments["dependency"] ?? "")
        connection = try Connection(nil)
        let origin = try await Self.origin(arguments, tool, connection)
        folder = origin.folder
        guard folder.path != "/" || folder.isShared else {
            throw ClientFailure(
                "a job gets a copy of its folder, which cannot be /; use cd or --chdir")
        }
        if case .script(let script, _, _) = work, !folder.isShared, !arguments.has("wait") {
            try SharedFolderNeed(of: script, in: folder)?.refuse(
                in: folder, shared: origin.access.sharedDirs,
                isOnNode: connection.isOnThisMachine)
        }
        plan = try JobPlan(arguments, work, name: arguments["job-name"] ?? name, from: origin)
        arguments.warn(as: tool)
        if arguments.has("licenses") {
            Output.error(
                "\(tool): warning: --licenses are counted for each node, not for the cluster")
        }
        if let text = arguments["gpu-bind"] { _ = GPUBinding(text, warningAs: tool) }
        if let wanted = arguments["partition"], wanted != plan.partition {
            Output.error("\(tool): warning: of \(wanted), only \(plan.partition) is used")
        }
        guard chdir(folder.path) == 0 else {
            throw ClientFailure("cannot enter \(folder.path): \(errorText())")
        }
        request = plan.request
        if let project = folder.project { try request.send(work.words, from: project) }
        if case .script(let script, _, _) = work, request.spec.container.network != "host" {
            try script.checkWithoutNetwork()
        }
        // The steps of `salloc` bring their own variables, and name those that stay.
        let set = (request.spec.environment ?? []).compactMap { $0.keyAndValue?.key }
        if tool != .salloc,
            let line = plan.environment.warn(of: work.words, in: folder, as: tool, except: set)
        {
            request.spec.environment?.append("\(JobSetting.withheld.name)=\(line)")
        }
        request.parents = try await dependencies.find(
            name: plan.name, submitter: origin.access.name, isArray: arguments.has("array"),
            in: folder, connection)
        let used = try UsedJobNumbers(
            arguments, in: folder.path, name: plan.name, user: origin.access.name)
        request.jobID = try await JobID.newTask(avoiding: used, connection)
        guard !folder.isShared else { return }
        if plan.nodeCount > 1, tool != .srun {
            Output.error(
                "\(tool): warning: each node has its own copy of the folder, and does not see what the others write"
            )
        }
        guard request.files.jobWords == nil else { return }
        try request.sendEnvironment(in: folder.path, origin.variables)
    }

    /// Waits for the job, and fetches its files unless it ran in a shared folder.
    func end(of task: TaskView) async throws -> TaskView {
        var waiter = TaskWaiter(of: [task], connection)
        let ended = try await waiter.end(of: task.id)
        if ended.has(.wrongResult) { FileNotices.show(ended) }
        if !folder.isShared, ended.outputs?.files != nil || ended.array != nil {
            let copy = TaskCopy(of: ended.id, to: folder.project?.way() ?? ".", connection)
            if try await copy.run().isWrong, ended.state == .complete { throw ClientExit(125) }
        }
        return ended
    }

    private static func origin(
        _ arguments: SlurmArguments, _ tool: SlurmTool, _ connection: Connection
    ) async throws -> JobPlan.Origin {
        let access = try await connection.access()
        // Use shared folders only if this machine is a node; elsewhere they may not be mounted.
        let shared = connection.isOnThisMachine ? access.sharedDirs : []
        let mask = umask(0)
        umask(mask)
        var folder = try JobFolder(arguments["chdir"], shared: shared)
        try folder.findProject()
        return JobPlan.Origin(
            access: access, nodes: try await connection.computeNodes(),
            folder: folder,
            submitFolder: try JobFolder(nil, shared: shared).path,
            host: LocalPath("/proc/sys/kernel/hostname").lines.first ?? "localhost", umask: mask,
            variables: JobEnvironment.ofProcess(warningAs: tool))
    }
}

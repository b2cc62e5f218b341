import ControlAPI
import JobRuntime
import Submission
import Workspace

extension Project {
    /// The keys of `magpie.toml` that a job leaves out, since Slurm's options say what it gets.
    private static let keysOfSlurm = [
        "cpus", "memory", "gpus", "gpu-memory", "resource", "priority",
    ]

    /// The project that sends the jobs of a folder.
    static func ofJobs(in folder: String) throws -> Project? {
        guard var project = try find(from: folder) else { return nil }
        try project.leaveOut(keysOfSlurm)
        return project
    }
}

extension RunRequest {
    /// Sends a job as `client run` would send `words`, which stand for what the job runs.
    mutating func send(_ words: [String], from project: Project) throws {
        try apply(project, for: .executor)
        files.jobWords = words
        files.jobEnvironments = JobScript.condaEnvironments(namedBy: words)
    }
}

extension JobPlan.Work {
    /// A command with the same programs and paths.
    var words: [String] {
        switch self {
        case .script(let script, let arguments, _): script.inlineCommand + arguments
        case .step(let words), .terminal(let words): words
        // Like any shell, it may use the active environment.
        case .allocation: ["sh"]
        }
    }
}

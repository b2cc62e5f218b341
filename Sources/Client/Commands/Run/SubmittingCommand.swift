import Console
import Workspace
import APIClient
import ArgumentParser
import ControlAPI
import Slurm
import Submission

/// The options that `run` and `schedule add` share.
protocol SubmittingCommand: AsyncParsableCommand {
    var pull: PullPolicy? { get }
    var ack: String? { get }
    var files: FileArguments { get }
    var task: TaskArguments { get }
    var placement: PlacementArguments { get }
    var lifetime: LifetimeArguments { get }
    var container: ContainerArguments { get }
    var command: [String] { get }
}

extension SubmittingCommand {
    /// Reads the options, then the command's `own`, and then the project's defaults in a scope.
    func sharedRequest(
        for scope: TaskOption.Scopes, own: (inout SpecView) throws -> Void = { _ in }
    ) throws -> RunRequest {
        TypedCommand.note(command: command)
        var request = RunRequest(command: command.withoutSeparator)
        (request.pull, request.ack) = (pull, ack)
        request.advice = JobScript.hint(for: request.spec.command)
        try task.read(into: &request.spec)
        try placement.read(into: &request.spec)
        try lifetime.read(into: &request.spec)
        try container.read(into: &request.spec)
        try own(&request.spec)
        let project = files.noProject ? nil : try files.project()
        request.typedOptions = task.typedOptions
        try files.read(into: &request, in: project)
        if let project { try request.apply(project, for: scope) }
        return request
    }
}

extension [String] {
    /// The command-line words that pass these values to `flag`.
    func typed(_ flag: String) -> [String] {
        flatMap { $0.hasPrefix("-") ? ["\(flag)=\($0)"] : [flag, $0] }
    }

    /// The command without the `--` that ends the options.
    var withoutSeparator: [String] {
        prefix(2).firstIndex(of: "--").map { Array(self[..<$0] + self[($0 + 1)...]) } ?? self
    }
}

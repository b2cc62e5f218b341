import APIClient
import Console
package import ControlAPI
import Model
package import Workspace

/// The options that a request has from `magpie.toml`, and not from its command line.
struct ProjectDefaults {
    var options: [TaskOption] = []
    /// The spec as the command line gave it.
    var given = SpecView(command: [])
}

extension RunRequest {
    /// Applies a project's defaults in a scope, for the options that the command line does not set.
    package mutating func apply(_ project: Project, for scope: TaskOption.Scopes = .project) throws
    {
        defaults.given = spec
        defaults.options = try project.apply(to: &spec, &files, for: scope)
        let read = try project.file.variableFiles.flatMap {
            try Self.reading("\(project.path): env-file", $0, EnvironmentVariables.file) ?? []
        }
        let listed = try Self.reading(project.path, project.file.variables) {
            (words) throws(InvalidInput) in
            try EnvironmentVariables.taken(from: words)
        }
        spec.environment = (read + (listed ?? []) + (spec.environment ?? [])).nonEmpty
        if spec.image != nil {
            pull = pull ?? project.file.options["pull"]?.first.flatMap(PullPolicy.init)
        }
    }

    /// Applies the defaults that depend on the whole command line, and names each that cannot hold with it.
    package mutating func settleDefaults(for scope: TaskOption.Scopes = .project) {
        guard let project = files.project else { return }
        let own = scope == .project ? project.file.options : [:]
        if own["follow"] != nil, !isDetached, spec.sync != true { files.follows = true }
        if var array = spec.array {
            array.maxParallel = array.maxParallel ?? own["max-parallel"]?.first.flatMap { Int($0) }
            array.maxFailures = array.maxFailures ?? own["max-failures"]?.first.flatMap { Int($0) }
            spec.array = array
        }
        // What the program runs with, such as its data or its image, is never dropped.
        defaults.options.removeAll { $0.scopes.contains(.executor) }
        while let problem = problem(of: spec),
            let index = defaults.options.firstIndex(where: {
                self.problem(of: spec(without: $0)) == nil
            })
                ?? defaults.options.firstIndex(where: { $0.key == problem.field })
        {
            let option = defaults.options.remove(at: index)
            spec = spec(without: option)
            let subject =
                problem.field.flatMap { $0 == option.key ? nil : "\(Self.option(of: $0)): " } ?? ""
            notices.append(
                "this run does without \(option.projectKey ?? "") of \(project.path): \(subject)\(problem.cause.prefix { $0 != ";" })"
            )
        }
    }

    private func spec(without option: TaskOption) -> SpecView {
        var rest = spec
        option.copy(defaults.given, &rest)
        if rest.checkpoint == nil {
            (rest.moreCheckpoints, rest.checkpointEverySeconds) = (
                nil, defaults.given.checkpointEverySeconds
            )
        }
        return rest
    }

    private func problem(of spec: SpecView) -> InvalidInput? {
        var whole = spec
        whole.files = try? files.view(for: spec, importsFiles: false)
        do { _ = try whole.spec() } catch { return error }
        return nil
    }
}

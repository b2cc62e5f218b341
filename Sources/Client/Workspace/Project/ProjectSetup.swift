import Console
package import ControlAPI
import FileTrees
import Glibc
import Secrets

/// Makes a folder a project, and shows what runs will upload.
package struct ProjectSetup {
    /// The machine-readable description of a project.
    package struct Summary: Encodable {
        let folder: String
        /// Whether `magpie.toml` exists.
        let exists: Bool
        let options: [String: [String]]
        /// For each option with one value that Python's executor takes, the options that outrank its default.
        let executor: [String: [String]]
        /// The absolute paths of extra uploads, and of the project's excluded files.
        let sources, excluded: [String]
    }

    /// The project that contains the current folder, or a new one.
    package let project: Project
    /// Whether `magpie.toml` does not exist yet.
    package let isNew: Bool

    /// Finds or plans the project; writes nothing.
    package init() throws {
        let found = try Project.find()
        (project, isNew) = (try found ?? Project(), found == nil)
    }

    /// Writes `magpie.toml` with defaults that suit `nodes`, and excludes the folders of experiment
    /// trackers, such as wandb, from uploads.
    package func create(for nodes: [NodeView]) throws {
        let workers = nodes.filter { $0.state.isMember && $0.outbound != nil }
        func line(_ text: String, if isWanted: Bool) -> String { isWanted ? text : "# \(text)" }
        let text = """
            # In and below this folder, `client run` sends the project and your exported variables.
            # These lines are its defaults, and the command line outranks them. .magpieignore excludes files.

            # Files that a task deletes go here too, to .magpie/replaced. `client undo` brings them back.
            delete = true
            # Tasks may connect to other machines, if the nodes allow that.
            \(line(#"network = "outbound""#, if: !workers.isEmpty && workers.allSatisfy { $0.outbound == true }))
            # Tasks also run on nodes that cannot enforce their limits.
            \(line("best-effort = true", if: workers.contains { $0.limits == false }))

            # cpus = 2
            # memory = "4G"
            # gpus = 1
            # gpu-memory = "8G"  # in place of gpus
            # timeout = "4h"
            # checkpoint = "ckpt"
            # image = "python:3.12"
            # env = ["HF_TOKEN", "MODE=batch"]
            # home-path = ["~/blastdb"]
            # with = ["~/tools"]
            # upload = ["~/tables.csv:data/tables.csv"]
            # data = ["imagenet:data/train"]
            # volume = ["/data:/data:ro"]

            """
        try add(text, to: ProjectFile.name, flags: O_EXCL)
        let old = Files.read(".magpieignore") ?? []
        let lines = (try? TextFile(bytes: old))?.lines.map(\.text) ?? []
        guard
            let rules = KnownTools.trackers.filter({ name, _ in
                !lines.contains { $0.contains(name) }
            })
            .nonEmpty
        else { return }
        guard !old.contains(0) else {
            return Output.notice(
                "left .magpieignore as it is, since it is not UTF-8; add a tracker's folder yourself, such as wandb/"
            )
        }
        let new =
            (old.isEmpty ? [] : [""]) + ["# Trackers' earlier runs stay here; new ones come back."]
            + rules.flatMap(\.rules)
        let end = old.contains(UInt8(ascii: "\r")) ? "\r\n" : "\n"
        try add(new.map { $0 + end }.joined(), to: ".magpieignore", flags: O_APPEND)
    }

    /// Describes the project for people.
    package func lines() async throws -> [String] {
        let plan = try await plan()
        // Mark the warnings about variables as shown, so that later runs do not repeat them.
        _ = plan.variables?.notices(in: project) { _ in false }
        let defaults = project.file.options.sorted { $0.key < $1.key }.flatMap { key, values in
            values.flatMap { ["--\(key)", $0] }.nonEmpty ?? ["--\(key)"]
        }
        return try plan.lines(own: project.file.variables)
            + Fields.lines(of: [
                ("Defaults", Shell.line(defaults + (project.file.deletes ? ["--delete"] : [])))
            ])
    }

    /// Describes the project for programs.
    package func summary() async throws -> Summary {
        let uploads = try await plan().uploads
        _ = try TreePacker.measure(uploads.sources)
        return Summary(
            folder: project.top, exists: !isNew, options: project.file.options,
            executor: Self.executorKeys,
            sources: project.file.paths,
            excluded: uploads.exclusions.keys.sorted().map { "\(project.top)/\($0)" })
    }

    private static var executorKeys: [String: [String]] {
        TaskOption.all.reduce(into: [:]) { keys, option in
            guard option.scopes.contains(.executor), !option.isList, let key = option.projectKey
            else { return }
            keys[key] = TaskOption.all.filter { $0.replaces.contains(option.key) }.compactMap(
                \.flag?.name)
        }
    }

    private func plan() async throws -> RunPlan {
        var (spec, files) = (SpecView(command: []), FileOptions())
        try project.preview(&spec, &files)
        spec.sync = nil
        spec.environment = project.file.variables.map { "\($0)=" }
        return try await RunPlan(spec, files)
    }

    private func add(_ text: String, to name: String, flags: Int32) throws {
        let file = open(name, O_WRONLY | O_CREAT | O_NOFOLLOW | flags, 0o666)
        defer { close(file) }
        guard file >= 0, Output.write(text.utf8, to: file) == nil else {
            throw ClientFailure("cannot write \(project.top)/\(name): \(errorText())")
        }
    }
}

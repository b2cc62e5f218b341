import APIClient
import Console
import ControlAPI
import Model

/// Finds the tasks that a new one waits for.
enum Parents {
    /// Resolves the dependencies to full IDs, and removes duplicates.
    static func resolve(_ named: [DependencyView], _ connection: Connection)
        async throws
        -> [DependencyView]
    {
        var ids: [String: String] = [:]
        var seen: Set<DependencyView> = []
        var resolved: [DependencyView] = []
        for var dependency in named {
            let name = dependency.task
            if ids[name] == nil { ids[name] = try await id(of: name, connection) }
            dependency.task = ids[name] ?? name
            if seen.insert(dependency).inserted { resolved.append(dependency) }
        }
        resolved = takingStoredFiles(resolved)
        let failing = Set(resolved.filter { $0.condition == "failure" }.map(\.task))
        if let both = resolved.first(where: { $0.condition == nil && failing.contains($0.task) }) {
            throw InvalidInput(
                "run: task \(both.task) cannot both complete and fail; to start after either, use "
                    + "--after-any")
        }
        return resolved
    }

    /// Copies each `--after-any` or `--after-failure` to the `--upload-from` of the same parent, which then passes on
    /// whatever it has stored.
    private static func takingStoredFiles(_ dependencies: [DependencyView]) -> [DependencyView] {
        var merged = dependencies
        for wait in dependencies where ["any", "failure"].contains(wait.condition) {
            let uploads = merged.indices.filter {
                merged[$0].task == wait.task && merged[$0].upload != nil
                    && merged[$0].condition == nil
            }
            guard !uploads.isEmpty else { continue }
            for index in uploads { merged[index].condition = wait.condition }
            merged.removeAll { $0 == wait }
        }
        return merged
    }

    private static func id(of name: String, _ connection: Connection) async throws -> String {
        // Skip the lookup of a full ID: the node checks it on submission.
        if let id = TaskID(name) { return id.description }
        let parent: TaskView
        do {
            parent = try await connection.findTask(name)
        } catch let error as ServerError where !error.isAway {
            throw InvalidInput("run: cannot wait for \(name): \(error.message)")
        }
        guard let member = parent.member else { return parent.id }
        throw InvalidInput(
            "run: cannot wait for \(name), which is one member; name its array: \(member.array)")
    }
}

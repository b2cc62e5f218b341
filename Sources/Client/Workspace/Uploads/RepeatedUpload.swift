import Console
package import ControlAPI
import FileTrees
import Model

// What differs from a run when a retry sends a task's files again.

extension SpecView {
    /// The file options of `client run`, as they were typed.
    package var typedOptions: [String] { Array((localOptions ?? []).prefix { $0 != "--" }) }

    /// The command as it was typed, before the client adapted it to the task's folders.
    package var typedCommand: [String] {
        Array((localOptions ?? []).drop { $0 != "--" }.dropFirst()).nonEmpty ?? command
    }

    /// The values that were typed after a flag.
    package func typedValues(of flag: String) -> [String] {
        zip(typedOptions, typedOptions.dropFirst()).filter { $0.0 == flag }.map(\.1)
    }
}

extension TaskView {
    /// Whether a local file was modified after this task's submission.
    package func predates(_ path: String) -> Bool {
        Files.target(path).map {
            $0.modifiedNanoseconds > Lineage.submissionTime(of: member?.array ?? id) ?? .max
        } ?? false
    }

    /// Whether a local file was modified after the first submission, from which retries have their options.
    package func hasOlderOptions(than path: String) -> Bool {
        Files.target(path).map {
            $0.modifiedNanoseconds > Lineage(of: self).submittedNanoseconds ?? .max
        } ?? false
    }
}

extension FileOptions {
    /// Adapts the options to a retry of `task`.
    package mutating func repeating(_ task: TaskView, isFresh: Bool) {
        omitsCheckpoints = isFresh || task.array != nil
        guard let spec = task.spec, let home = spec.localHome,
            ["--env", "--env-file"].contains(where: spec.typedOptions.contains)
        else { return }
        // The task's variables may name paths in the home, and no client can read their values.
        mentionedPaths = HomeRecord(of: task).paths.map { LocalPath($0.name, in: home).path }
    }
}

extension RunPlan {
    /// Names the installed folders that `task` had, and this plan lacks.
    ///
    /// - Throws: `ClientFailure` if that leaves the retry without its Python environment, as in a
    ///   shell that has not activated it.
    package func losses(since task: TaskView) throws -> [String] {
        let top = task.spec?.resultFolder ?? LocalPath(".").destination
        let sent = uploads.software?.folders ?? []
        let lost = (task.spec?.software?.folders ?? []).map(\.path)
            .filter { place in !sent.contains { place.lies(in: $0.place) } }
            .map {
                $0.lies(in: TaskFiles.directory)
                    ? "\(top)/\(LocalPath($0).below(TaskFiles.directory))" : $0
            }
        if let environment = lost.first(where: { PythonEnvironment(at: $0) != nil }),
            !sent.contains(where: { PythonEnvironment(at: $0.path) != nil })
        {
            throw ClientFailure(
                run:
                    "task \(task.id) ran in the environment \(Shell.quoted(environment)), which this "
                    + "shell would not send; activate it, and repeat this command")
        }
        return lost.map(Shell.quoted).nonEmpty.map {
            ["the retry lacks \($0.abridged), which the task had, but a run would no longer send"]
        } ?? []
    }

    /// The variables that a retry needs for this plan's software, given the names of its task's.
    ///
    /// `own` are the user's names or settings, whose values stay.
    package func settings(replacing names: [String], except own: [String]) -> [String] {
        func name(_ setting: String) -> String { setting.keyAndValue?.key ?? setting }
        let kept = Set(own.map(name))
        return toolSettings.filter { !names.contains(name($0)) }
            + activation.filter { !kept.contains(name($0)) }
    }
}

import Console
import ControlAPI
import FileTrees
import Foundation
import Model

/// Translates between local paths and the paths at which a task's data sets are mounted.
package enum DataPaths {
    /// Converts the paths in `--data` values to paths in the task, for a run outside a project.
    package static func resolve(_ words: [String], isHere: Bool) throws -> [String] {
        let folder = isHere ? LocalPath(".").resolved : nil
        return try resolve(words) { _, path in
            guard let path, let folder, path.lies(in: folder) else { return path }
            return "\(TaskFiles.directory)/\(LocalPath(path).below(folder))"
        }
    }

    /// Combines `--data` values with those in `magpie.toml`; `--data` wins for the same path.
    ///
    /// A `--data` value without a path uses the path that `magpie.toml` gives for that data set.
    static func resolve(_ own: [String], listed: [String], in project: Project) throws -> [String] {
        func place(_ path: String, in folder: String) -> String {
            let whole = LocalPath(path, in: folder).path
            let inside = project.place(of: whole)
            guard inside == whole, LocalPath(whole).names.contains("..") else { return inside }
            return project.place(of: LocalPath(whole).destination)
        }
        let defaults = mounts(try resolve(listed) { place($1 ?? $0, in: project.top) })
        let given = try resolve(own) { name, path in
            path.map { place($0, in: project.folder) } ?? defaults.first { $0.name == name }?.path
                ?? place(name, in: project.folder)
        }
        let taken = mounts(given)
        return defaults.filter { mount in
            !taken.contains { $0.path == mount.path }
        }.map(\.text) + given
    }

    /// A notice for each data set of a task, since a copy of its inputs leaves them out.
    static func omissions(fromInputsOf spec: SpecView) -> [String] {
        mounts(spec.data ?? []).map {
            "left out the data set \($0.name); to copy it, run: client data get \($0.label)"
        }
    }

    /// The absolute paths of a task's data sets.
    static func all(of spec: SpecView) -> [String] { mounts(spec.data ?? []).map(\.path) }

    /// The mount points of a task's data sets in `/work`; local files there are not uploaded.
    static func inWork(of spec: SpecView) -> [TreePath] {
        all(of: spec).filter { $0.lies(in: TaskFiles.directory) }.compactMap { try? TreePath($0) }
    }

    /// A notice for each data set that hides local files of the project from the task.
    static func notices(for spec: SpecView, in project: Project) -> [String] {
        mounts(spec.data ?? []).filter { $0.path.lies(in: TaskFiles.directory) }.compactMap {
            let inside = LocalPath($0.path).below(TaskFiles.directory)
            let (local, word) = (
                LocalPath(inside, in: project.top), Shell.quoted(project.way(to: inside))
            )
            guard let type = local.type else { return nil }
            guard type == S_IFDIR else {
                return
                    "in the task, \(word) is a folder with the files of the data set \($0.name), "
                    + "and not your file"
            }
            return "in the task, \(word) is the data set \($0.name), and not your folder; to make "
                + "your folder the set's next version, run: client data put \($0.name) \(word)"
        }
    }

    private static func mounts(_ words: [String]) -> [DataMount] {
        words.compactMap { try? DataMount(parsing: $0) }
    }

    private static func resolve(
        _ words: [String], place: (_ name: String, _ path: String?) -> String?
    ) throws -> [String] {
        let home = ProcessInfo.processInfo.environment["HOME"] ?? "~"
        return try words.map { word in
            do throws(InvalidInput) {
                if word.hasSuffix(":ro") || word.hasSuffix(":rw") {
                    throw InvalidInput("omit \(word.suffix(3)); no task can change a data set")
                }
                if word.prefix(while: { $0 != ":" }).contains("/") {
                    throw InvalidInput(
                        "expected the name of a data set, got \(word); store a folder as one with: "
                            + "client data put NAME DIR")
                }
                let (name, version, typed) = try DataMount.parts(of: word)
                // A shell does not expand a tilde after a colon.
                let path = place(name, typed.map { $0.lies(in: "~") ? home + $0.dropFirst() : $0 })
                let label = DataMount(name: name, version: version, path: "").label
                return try DataMount(parsing: "\(label):\(path ?? name)").text
            } catch {
                throw ClientFailure(run: "--data: \(error.cause)")
            }
        }
    }
}

import Console
package import ControlAPI
import FileTrees
import Foundation
import Model

/// Starts a command in a task of `--sync` as `client run` would: in the current folder, with the exported variables.
package struct SyncedCommand {
    private let spec: SpecView
    private let project: Project

    /// Prepares a command; `nil` unless the current folder is in the task's project.
    package init?(in task: TaskView) {
        guard let spec = task.spec, let project = try? Project.find(),
            project.top == spec.resultFolder
        else { return nil }
        (self.spec, self.project) = (spec, project)
    }

    /// Adds what the request's own options leave open, and returns the lines for what the command will lack.
    package func complete(_ request: inout ExecRequest) -> [String] {
        let isElsewhere = spec.workdir.map {
            !$0.lies(in: TaskFiles.directory) && !$0.lies(in: project.top)
        }
        if request.workdir == nil, isElsewhere != true {
            request.workdir = spec.atHome == true ? project.folder : project.place(of: ".")
        }
        let shell = ProcessInfo.processInfo.environment
        let known = (spec.environment ?? []).compactMap(\.keyAndValue).filter {
            shell[$0.key] == $0.value
        }
        let given = (project.file.variables + (request.environment ?? [])).map {
            $0.keyAndValue?.key ?? $0
        }
        let exported = ExportedVariables(
            of: shell, except: Set(known.map(\.key) + given + ["PATH"]),
            VisiblePaths(in: project, for: spec, beside: nil, home: shell["HOME"]),
            hasOwnRoot: spec.image != nil || spec.rootfs != nil, home: nil)
        // The task's own value of a list of paths has the installed folders that it was sent.
        let partial = Set(exported.staying.map(\.name))
        let added = exported.settings.compactMap(\.keyAndValue).filter { !partial.contains($0.key) }
            .map { spec.atHome == true ? $0.key : "\($0.key)=\($0.value)" }
        request.environment = added + (request.environment ?? [])
        let words = request.command.flatMap {
            $0.split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        }
        return exported.notices(in: project) { words.contains($0[...]) }
            + (words.contains("git") ? [lineOnGit].compactMap { $0 } : [])
    }

    private var lineOnGit: String? {
        guard let old = spec.localCommit,
            let new = FileSubmission.checkout(of: project.top)?.commit, new != old
        else { return nil }
        return
            "Git in the task is still at \(old.prefix(12)), since --sync does not send .git; run Git on this machine"
    }
}

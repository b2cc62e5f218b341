import Console
import Foundation

/// Detects scripts from tools that wait for a job's files, and so need a shared folder.
///
/// These tools hide the warnings of `sbatch`, and would wait forever for a result.
struct SharedFolderNeed {
    private let tool: String

    /// Each tool, and the command by which its scripts are recognized.
    private static let calls = [
        ("submitit", " -m submitit.core._submit "), ("batchtools", "batchtools::doJobCollection("),
    ]

    /// `nil` unless a known tool generated the script.
    init?(of script: JobScript) {
        let commands = script.text.split(whereSeparator: \.isNewline).filter { !$0.hasPrefix("#") }
        guard
            let call = Self.calls.first(where: { call in commands.contains { $0.contains(call.1) } }
            )
        else { return nil }
        tool = call.0
    }

    /// Throws the error for a job whose folder is not among the node's `shared` ones.
    func refuse(in folder: JobFolder, shared: [String], isOnNode: Bool) throws {
        let sharing =
            "if all nodes have this folder at the same path, run: client cluster up --set "
            + Shell.quoted("shared-dir+=\(folder.path)")
        let places = shared.isEmpty ? "a shared folder" : shared.joined(separator: " or ")
        let remedy =
            !isOnNode
            ? "folders are shared only when you submit on a node, so run \(tool) there, in \(places)"
            : shared.isEmpty ? sharing : "run \(tool) in \(places); or, \(sharing)"
        throw ClientFailure(
            "\(folder.copyCause), so \(tool) would never see the job's result; \(remedy)")
    }
}

package import APIClient
import Console
package import ControlAPI
package import FileTrees
import Model

/// Finds files that are missing from a task's outputs because an earlier attempt wrote them outside
/// the checkpoint.
///
/// A resumed attempt gets only the checkpoint, and does not write those files again.
package struct StoppedAttempts: Sendable {
    /// The files of one attempt that the outputs lack.
    package struct Finding: Equatable, Sendable {
        /// What is missing, as a complete clause.
        package var text: String
        /// The attempt from which `client cp` can get the files; `nil` if they are gone.
        package var attempt: Int?
        /// Whether results of ranks are missing, which a shared disk would have; logs do not count.
        var isWrong = false

        /// Creates a report of files that are missing from a task's outputs.
        package init(text: String, attempt: Int? = nil) {
            (self.text, self.attempt) = (text, attempt)
        }

        /// The finding as a line for standard error.
        func line(of task: String, on member: String? = nil) -> String {
            let command = attempt.map {
                StoppedAttempts.copyArguments(ofAttempt: $0, of: task).joined(separator: " ")
            }
            return "client: \(member.map { "\($0): " } ?? "")\(text)"
                + (command.map { "; run: client cp \($0)" } ?? "")
        }
    }

    let api: BlobAPI
    let task: TaskView
    /// Only files at or below this path count.
    let path: TreePath
    /// The timeout for comparing trees; once it expires, reports of missing files omit the file
    /// names.
    let waitMax: Duration

    /// Prepares to find files missing from the outputs; `task` must include all attempts' outputs.
    package init(
        api: BlobAPI, task: TaskView, path: TreePath = .root, waitMax: Duration = .seconds(20)
    ) { (self.api, self.task, self.path, self.waitMax) = (api, task, path, waitMax) }

    /// The `client cp` arguments that copy an attempt's files to a folder of their own.
    package static func copyArguments(ofAttempt attempt: Int, of task: String) -> [String] {
        ["--attempt", "\(attempt)", "\(task):", "attempt-\(attempt)/"]
    }

    /// The findings as lines for standard error, and whether any of them fails the run.
    func notices(on member: String? = nil) async -> (lines: [String], isWrong: Bool) {
        let all = await findings()
        return (all.map { $0.line(of: task.id, on: member) }, all.contains(where: \.isWrong))
    }

    /// Lists what the outputs lack, oldest first; empty if nothing is missing.
    package func findings() async -> [Finding] {
        guard var checkpoint = task.checkpoint else { return [] }
        if task.spec?.checkpointOutputs == true { checkpoint.folders = [CheckpointSpec.wholeWork] }
        let deadline = ContinuousClock.now + waitMax
        let current = task.allOutputs.compactMap(\.files)
        var findings = checkpoint.coversWork ? [] : losses
        findings += await unfinished()
        for attempt in task.attempts {
            let trees = (attempt.outputs ?? []).compactMap(\.files).filter { !current.contains($0) }
            guard !trees.isEmpty else { continue }
            let subject = "what attempt \(attempt.attempt) wrote outside the checkpoint"
            do {
                let (names, hasResults) = try await onThread { [checkpoint] in
                    try missingFiles(of: trees, in: current, checkpoint, until: deadline)
                }
                guard !names.isEmpty else { continue }
                let verb = task.isTerminal ? "lack" : "will lack"
                var finding = Finding(
                    text: "the outputs \(verb) \(subject): \(names)", attempt: attempt.attempt)
                finding.isWrong = hasResults && task.ranks != nil && task.state == .complete
                if finding.isWrong {
                    finding.text += "; ranks resume only with the folders of --checkpoint"
                }
                findings.append(finding)
            } catch {
                let cause =
                    error is CancellationError ? "that took too long" : ClientFailure(error).message
                findings.append(
                    Finding(
                        text: "the outputs may lack \(subject), which was not compared: \(cause)",
                        attempt: attempt.attempt))
            }
        }
        return findings
    }

    /// Warns of live-synced files that were still being written at an earlier attempt's checkpoint.
    ///
    /// That checkpoint lacks their last changes.
    func unfinished() async -> [Finding] {
        guard task.spec?.desk == true || task.spec?.checkpointOutputs == true, path.isRoot else {
            return []
        }
        var findings: [Finding] = []
        for case let checkpoint? in [task.previousCheckpoint, task.checkpoint] {
            // Skip the last attempt: the outputs have its final files.
            guard
                let attempt = task.attempts.dropLast().last(where: { $0.token == checkpoint.token }
                ),
                let tree = try? checkpoint.files.tree().digest,
                let names = try? await onThread({
                    let source = BlobDownloader(api, tree: tree)
                    let manifest = try TreeManifest(root: tree, from: source)
                    return try CheckpointMarks.unfinished(in: manifest, from: source).text
                })
            else { continue }
            let text = LiveSyncText.unfinished(names, attempt: attempt.attempt)
            findings.append(Finding(text: text, attempt: attempt.attempt))
        }
        return findings
    }

    /// Notices that the files which earlier attempts wrote outside the checkpoint are no longer
    /// stored.
    private var losses: [Finding] {
        guard path.isRoot else { return [] }
        var findings: [Finding] = []
        // Older nodes soon forget all but the last attempt of an array member.
        if let first = task.attempts.first, first.attempt > 1, first.outputs != nil,
            first.began.map({ $0.checkpoint != nil }) ?? (task.member != nil)
        {
            let text = "what the attempts before \(first.attempt) wrote outside the checkpoint"
            findings.append(Finding(text: "\(text) is no longer kept"))
        }
        for (index, attempt) in task.attempts.enumerated() {
            guard let cause = attempt.outputs?.compactMap(\.attemptLoss).first,
                let started = WallTime(api: attempt.started),
                let resumed = task.attempts[(index + 1)...].compactMap(\.began).first,
                let saved = WallTime(api: resumed.checkpoint), saved >= started
            else { continue }
            let text = "anything that attempt \(attempt.attempt) wrote outside the checkpoint"
            let isKept = attempt.outputs?.contains { $0.kept?.isThere == true } == true
            let mayReturn = attempt.outputs?.contains { $0.lost == true } == true
            let hope = mayReturn ? "; if its node returns with them, 'client status' says so" : ""
            findings.append(
                Finding(
                    text: "\(text) is missing: \(cause)\(hope)",
                    attempt: isKept ? attempt.attempt : nil))
        }
        return findings
    }

    /// Names the files in `trees` that neither the outputs nor the checkpoint cover (blocking).
    private func missingFiles(
        of trees: [TreeView], in outputs: [TreeView], _ checkpoint: CheckpointView,
        until deadline: ContinuousClock.Instant
    ) throws -> (names: String, hasResults: Bool) {
        func source(of tree: BlobDigest) -> any BlobSource {
            BlobDownloader(api, tree: tree) { ContinuousClock.now > deadline }
        }
        let later = try outputs.map { try $0.tree().digest }
        let coverage = try CheckpointCoverage(of: checkpoint, outputs: later, sourceOf: source)
        var (absent, different): (Set<TreePath>, Set<TreePath>) = ([], [])
        for tree in try trees.map({ try $0.tree().digest }) {
            let found = try TreeManifest(root: tree, from: source(of: tree)).files(
                missingFrom: later, where: { path.contains($0) && !coverage.contains($0) },
                sourceOf: source)
            absent.formUnion(found.absent)
            different.formUnion(found.different)
        }
        func text(_ paths: Set<TreePath>) -> String? {
            paths.sorted().reduce(into: PathTally()) { $0.add($1) }.text
        }
        let names = [text(absent), text(different).map { "its version of \($0)" }].compactMap { $0 }
        let hasResults = absent.union(different).contains {
            !$0.isToolRecord && !FileOrigins.isLog($0)
        }
        return (names.joined(separator: ", and "), hasResults)
    }
}

extension OutputsView {
    /// Why an attempt's files were not stored; `nil` if no files are known to be missing.
    var attemptLoss: String? {
        kept.map { "they were not stored, and \($0.whereabouts)" }
            ?? error.map { "they were not stored: \($0)" }
            ?? (lost == true ? "it was lost before it could store them" : nil)
    }
}

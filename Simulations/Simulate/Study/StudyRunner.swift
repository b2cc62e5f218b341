import ArgumentParser
import Dispatch
import Foundation
import Glibc
import SimulationHarness

/// Performs a study's missing runs on all cores.
struct StudyRunner {
    let plan: StudyPlan
    let folder: URL
    let jobs: Int

    /// The results file's name in the folder.
    static let fileName = "runs.jsonl"

    /// Runs a study, and writes its report into a folder.
    static func report(on plan: StudyPlan, in path: String, jobs: Int) async throws -> StudyReport {
        let folder = URL(fileURLWithPath: path)
        do {
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        } catch {
            throw StudyFileError(
                file: path, line: nil,
                message: "cannot create the directory; choose another one with --out")
        }
        let report = StudyReport(
            try await StudyRunner(plan: plan, folder: folder, jobs: jobs).run())
        try StudyFiles(folder: folder).write(report)
        return report
    }

    /// Performs the runs that are not in the results file yet.
    ///
    /// - Returns: All runs of the study.
    /// - Throws: A `StudyFileError` if the results file cannot be written; exit code 1 if a run
    ///   violates an invariant.
    func run() async throws -> StudyOutcome {
        for note in plan.traceNotes { say("\(note)\n") }
        let behaviour = StudyTrial.behaviour
        let store = try StudyStore(
            path: folder.appendingPathComponent(StudyRunner.fileName).relativePath)
        // Parameter combinations share one run if they differ only in a variable that their policy
        // ignores.
        var cells: [String: [Int]] = [:]
        var records: [(cell: Int, record: StudyRecord)] = []
        var missing: [StudyTrial] = []
        let trials = try plan.trials()
        let behaviours = await behaviours(of: trials, behaviour)
        for trial in trials {
            let key = trial.key(behaviour: behaviours[trial.cell] ?? behaviour)
            if let record = store.records[key] {
                records.append((trial.cell, record))
            } else if cells[key] == nil {
                missing.append(trial)
            }
            cells[key, default: []].append(trial.cell)
        }
        let total = cells.count
        tell(known: total - missing.count, of: total, in: store)
        let interrupt = interruption(of: store, total: total)
        defer { interrupt.cancel() }
        let progress = StudyProgress(total: total, trials: missing)
        var violations: [String] = []
        let firstSeed = plan.firstSeed
        do {
            defer { progress.end() }
            try await Crew.perform(missing, jobs: jobs) { trial in
                let behaviour = behaviours[trial.cell] ?? behaviour
                return (
                    trial, trial.run(behaviour: behaviour, withSpans: trial.study.seed == firstSeed)
                )
            } _: { trial, made in
                switch made {
                case .success(let record):
                    try store.append(record)
                    records += (cells[record.key] ?? []).map { ($0, record) }
                case .failure(let violation):
                    violations.append("\(words(trial)): \(violation)")
                }
                progress.finished(trial, words(trial))
            }
        }
        for violation in violations { say("VIOLATION in \(violation)\n") }
        guard violations.isEmpty else { throw ExitCode.failure }
        return StudyOutcome(plan: plan, behaviour: behaviour, records: records)
    }

    /// For each parameter combination, a digest of a tiny test run, to detect stale stored results.
    ///
    /// Equal test runs are performed only once.
    private func behaviours(of trials: [StudyTrial], _ common: UInt64) async -> [Int: UInt64] {
        var names: [Int: String] = [:]
        var probes: [String: StudyTrial] = [:]
        for trial in trials where names[trial.cell] == nil {
            let name = trial.probeName
            names[trial.cell] = name
            probes[name] = trial
        }
        var digests: [String: UInt64] = [:]
        await Crew.perform(Array(probes), jobs: jobs, { ($0.key, $0.value.probeDigest) }) {
            digests[$0.0] = Digest.mix(common, $0.1)
        }
        return names.compactMapValues { digests[$0] }
    }

    /// Handles Ctrl-C: exits between two writes to the results file, and prints how to resume.
    private func interruption(
        of store: StudyStore, total: Int
    ) -> any DispatchSourceSignal {
        let source = DispatchSource.makeSignalSource(signal: SIGINT, queue: .global())
        source.setEventHandler {
            store.undisturbed {
                FileHandle.standardError.write(
                    Data(
                        ("\ninterrupted: the finished runs (of \(total)) are saved in \(store.path); "
                            + "repeat the command to resume\n").utf8))
                exit(128 + SIGINT)
            }
        }
        source.resume()
        return source
    }

    private func tell(known: Int, of total: Int, in store: StudyStore) {
        if known > 0 { say("\(known) of \(total) runs are already in \(store.path)\n") }
        let others = store.records.count - known
        guard others > 0 else { return }
        say(
            "\(others) runs in \(store.path) have other parameters or come from a simulator "
                + "that behaves differently; ignoring them\n")
    }

    private func words(_ trial: StudyTrial) -> String {
        let cell = plan.cells[trial.cell].map(\.words)
        return (cell + ["seed \(trial.study.seed)"]).joined(separator: ", ")
    }

    private func say(_ text: String) {
        FileHandle.standardError.write(Data(text.utf8))
    }
}

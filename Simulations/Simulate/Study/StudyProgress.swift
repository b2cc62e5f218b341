import Dispatch
import Foundation
import Glibc
import SimulationHarness
import Synchronization

/// Shows a study's progress: a bar on a terminal, otherwise a line per run.
final class StudyProgress: @unchecked Sendable {
    private struct State {
        var runs = 0
        var weight = 0.0
    }

    private let isTerminal: Bool
    /// The total number of runs, and how many were already stored.
    private let total: Int
    private let known: Int
    private let weight: Double
    private let begin = ContinuousClock.now
    private let state = Mutex(State())
    /// The redraw timer; needs no lock, since only `init` and `end` use it.
    private let timer: (any DispatchSourceTimer)?

    private static let barWidth = 28

    /// Starts showing progress.
    ///
    /// - Parameters:
    ///   - total: The number of runs in the study.
    ///   - trials: The runs still to be done.
    init(total: Int, trials: [StudyTrial]) {
        isTerminal = isatty(STDERR_FILENO) == 1
        self.total = total
        known = total - trials.count
        weight = trials.reduce(0) { $0 + StudyProgress.weight(of: $1) }
        // Create the timer only for a terminal: releasing a dispatch source that was never resumed
        // crashes.
        timer = isTerminal ? DispatchSource.makeTimerSource(queue: .global()) : nil
        timer?.setEventHandler { [weak self] in self?.draw() }
        timer?.schedule(deadline: .now(), repeating: .seconds(1))
        timer?.resume()
    }

    /// A run has ended.
    func finished(_ trial: StudyTrial, _ words: String) {
        let runs = state.withLock { state in
            state.runs += 1
            state.weight += StudyProgress.weight(of: trial)
            return state.runs
        }
        guard !isTerminal else { return draw() }
        say("\(known + runs)/\(total)  \(words)\(rest.map { "  (\($0) left)" } ?? "")\n")
    }

    /// Stops and erases the progress bar.
    func end() {
        guard isTerminal else { return }
        timer?.cancel()
        say("\r\u{1B}[K")
    }

    private func draw() {
        let runs = known + state.withLock { $0.runs }
        let filled = StudyProgress.barWidth * runs / max(1, total)
        let bar =
            String(repeating: "█", count: filled)
            + String(repeating: "░", count: StudyProgress.barWidth - filled)
        say("\r\u{1B}[K\(bar)  \(runs)/\(total) runs\(rest.map { "  \($0) left" } ?? "")")
    }

    /// The estimated time left, extrapolated from the weight of the finished runs.
    private var rest: String? {
        let done = state.withLock { $0.weight }
        guard done > 0, done < weight else { return nil }
        let seconds = (ContinuousClock.now - begin) / .seconds(1) * (weight - done) / done
        if seconds < 90 { return "about \(Int(seconds.rounded(.up))) s" }
        if seconds < 5_400 { return "about \(Int((seconds / 60).rounded(.up))) min" }
        return "about \(Format.fixed(seconds / 3_600, 1)) h"
    }

    /// Estimates a run's relative CPU cost.
    ///
    /// At full fidelity every node processes every task, so the cost grows with the node count. A
    /// reference scheduler simulates no nodes, and is cheap.
    private static func weight(of trial: StudyTrial) -> Double {
        let tasks = Double(trial.study.drawnTaskCount)
        guard case .policy = trial.study.policy.kind else { return tasks * 0.03 }
        switch trial.study.fidelity {
        case .whole: return tasks * Double(trial.study.nodeCount + 1)
        case .stealing: return tasks * 0.2
        }
    }

    private func say(_ text: String) {
        FileHandle.standardError.write(Data(text.utf8))
    }
}

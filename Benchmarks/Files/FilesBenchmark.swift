import ArgumentParser
import Foundation

/// Measures uploading files for a task, compared with `tar` and `rsync`.
struct FilesBenchmark: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "files",
        abstract: "Uploads to a real daemon, beside 'tar | tar' and rsync over loopback.",
        discussion: """
            Times are medians in seconds. The tools take turns, each on a synced disk with the \
            source in the page cache. Each round has new content and an empty upload cache. A cold \
            upload is timed until the task has ended, and an unchanged one also until it is \
            acknowledged. Magpie syncs an upload to disk; tar and rsync do not. Needs root, tar and rsync.
            """)

    @Option(help: "Size of the one incompressible file, in MiB.") var mebibytes = 1_024
    @Option(help: "Number of small files, which hold 1 to 7 KiB of text.") var files = 50_000
    @Option(help: "Number of times that each transfer is timed.") var rounds = 3
    @Option(help: "Folder for the files and the daemon's data.") var folder: String?

    private static let coldRatioMax = 2.0
    private static let daemonMiBMax = 150.0

    func validate() throws {
        guard mebibytes > 0, files > 0, rounds > 0 else {
            throw ValidationError("--mebibytes, --files and --rounds must be at least 1")
        }
    }

    func run() async throws {
        try await BenchFolder.use("files", below: folder) { folder in
            let report = try await BenchNode.withCluster(of: 1, in: folder) { nodes in
                try await RsyncServer.use(in: folder) { rsync in
                    try await measure(FilesTrial(node: nodes[0], rsync: rsync, folder: folder))
                }
            }
            try BenchFolder.print(report)
        }
    }

    private func measure(_ trial: FilesTrial) async throws -> [String: Any] {
        var report: [String: Any] = ["mebibytes": mebibytes, "files": files, "rounds": rounds]
        var aims: [String: Bool] = [:]
        let workloads: [(String, FilesWorkload)] = [
            ("large_file", .large(mebibytes: mebibytes)), ("small_files", .small(count: files)),
        ]
        for (name, workload) in workloads {
            var results: [FilesTrial.Round] = []
            for round in 0..<rounds { results.append(try await trial.run(workload, round: round)) }
            func median(_ step: FilesTrial.Step) -> Double {
                Sample(results.compactMap { $0.seconds[step] }).quantile(0.5)
            }
            let cold = median(.magpie) / min(median(.tar), median(.rsync))
            let unchanged = median(.magpieUnchangedAcknowledged) / median(.rsyncUnchanged)
            var figures = ["cold_ratio": cold, "unchanged_ratio": unchanged]
            for step in FilesTrial.Step.allCases {
                figures["\(step.rawValue)_seconds"] = median(step)
            }
            figures["client_peak_mib"] = results.map(\.clientPeakMiB).max().map(tenth)
            report[name] = figures.mapValues { ($0 * 1_000).rounded() / 1_000 }
            aims["\(name)_within_twice_the_faster_tool"] = cold <= Self.coldRatioMax
            aims["\(name)_unchanged_within_rsync"] = unchanged <= 1
        }
        let peak = trial.node.memory.peakMiB
        report["daemon_peak_mib"] = tenth(peak)
        aims["daemon_under_150_mib"] = peak > 0 && peak < Self.daemonMiBMax
        report["aims_met"] = aims
        return report
    }
}

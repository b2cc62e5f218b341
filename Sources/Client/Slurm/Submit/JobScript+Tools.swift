import Console
import ControlAPI
import Foundation
import OperatingSystem

// What the scripts of workflow tools need besides their project.
extension JobScript {
    /// The texts that identify a worker of dask-jobqueue.
    private static let daskSigns = [
        " -m distributed.cli.dask_worker ", "://", " --name ", " --nthreads ", " --memory-limit ",
    ]

    /// Refuses a script whose tool would wait forever for a job without the host's network.
    func checkWithoutNetwork() throws {
        let lines = (inlineCommand.last ?? "").split(separator: "\n")
        guard lines.contains(where: { line in Self.daskSigns.allSatisfy { line.contains($0) } })
        else { return }
        throw ClientFailure(
            "jobs do not have the nodes' network, so this dask worker would never reach its "
                + "scheduler; start the daemons with --allow-host-network, or "
                + "run: client cluster up --set allow-host-network")
    }

    /// The conda environments that a job of Snakemake names: its rules', and conda's own.
    ///
    /// `command` is the script as `inlineCommand` gives it; its paths start in the current folder.
    static func condaEnvironments(namedBy command: [String]) -> [String] {
        let calls = command.filter { $0.contains(" -m snakemake ") }.flatMap {
            $0.split(separator: "\n")
        }
        let named = calls.flatMap { (try? words(in: $0)) ?? [] }
        // Over 20 paths go into a file.
        let listed = zip(named, named.dropFirst()).filter { $0.0 == "--wait-for-files-file" }
            .flatMap { LocalPath($0.1).lines }
        let here = LocalPath(".").destination
        return (named + listed).filter { Files.isDirectory("\($0)/conda-meta") }
            .map { LocalPath($0, in: here).path }.distinct
    }
}

import ArgumentParser
import Secrets

/// The `--data-dir` option of the commands that act on an existing node.
struct DataDirectoryOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The node's data directory \(DaemonOptions.dataDirectoryDefault).", valueName: "dir"),
        completion: .directory)
    var dataDir: String?

    /// The absolute path, with the default applied.
    var path: String { DaemonOptions.dataDirectory(dataDir) }

    /// The API of the daemon that runs in this directory.
    var api: LocalAPI {
        LocalAPI(dataDirectory: DaemonOptions.dataDirectory(dataDir) { $0.runningDirectory() })
    }
}

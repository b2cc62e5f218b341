import ArgumentParser
import Foundation
import Glibc
import Runner
import Secrets

/// The `--data-dir` option of the commands that act on an existing node.
struct DataDirectoryOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The node's data directory \(DataDirectoryOption.defaultHelp).", valueName: "dir"),
        completion: .directory)
    var dataDir: String?

    /// The default data directory, as described in help texts.
    static let defaultHelp =
        "(default: $MAGPIE_DATA_DIR; else for root the one in /etc/default/magpie, or "
        + "/var/lib/magpie; else ~/.local/share/magpie)"

    /// The absolute path, with the default applied.
    var path: String { Self.path(dataDir) }

    /// The API of the daemon that runs in this directory.
    var api: LocalAPI { LocalAPI(dataDirectory: Self.path(dataDir) { $0.runningDirectory() }) }

    /// The data directory's absolute path; for root, `ofService` supplies the default.
    static func path(
        _ wanted: String?, ofService: (ServiceFile) -> String = \.dataDirectory
    ) -> String {
        let environment = ProcessInfo.processInfo.environment
        if let chosen = wanted ?? environment["MAGPIE_DATA_DIR"], !chosen.isEmpty {
            return chosen.hasPrefix("/")
                ? chosen : "\(FileManager.default.currentDirectoryPath)/\(chosen)"
        }
        if geteuid() == 0 && RootlessUser.current == nil || ServiceStart.isUnit(environment) {
            return ofService(ServiceFile())
        }
        return UserNode(environment).dataDirectory
    }
}

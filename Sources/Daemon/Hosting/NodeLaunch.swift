import OperatingSystem
import ControlAPI
import Foundation
import NodeIO
import Secrets

/// Turns `daemon host serve` into `daemon start` or `daemon join`.
///
/// It bootstraps a cluster only if `client cluster up` has just requested that. An empty data
/// directory is not enough: it may result from an interrupted join or an unmounted disk.
struct NodeLaunch {
    let layout: HostLayout

    private var entryFile: String { "\(layout.own)/entry" }
    private var tokenFile: String { "\(layout.own)/token" }

    /// Records whether the daemon bootstraps or joins a cluster; applies to its next start only.
    func prepare(_ entry: HostEntry) throws {
        try HostLayout.write(HostLine.encode(entry), to: entryFile)
    }

    func clear() {
        unlink(entryFile)
        unlink(tokenFile)
    }

    func becomeDaemon() throws {
        let file = ServiceFile(path: layout.optionsFile)
        for name in StoredOptions.clearEnvironment() where file.variables[name] == nil {
            StandardError.line("daemon: ignoring \(name); set it in \(layout.optionsFile)")
        }
        setenv("PATH", Programs.usualPath, 1)
        for (name, value) in file.variables { setenv(name, value, 1) }
        let directory = DataDirectoryOption.path(nil)
        let words = ["\(DataMarks.programFolder)/daemon"] + (try arguments(directory))
        chdir("/")
        // Lock the folder, so that systemd-tmpfiles does not clean it from /var/tmp.
        flock(open(directory, O_RDONLY), LOCK_SH | LOCK_NB)
        var none = sigset_t()
        sigemptyset(&none)
        pthread_sigmask(SIG_SETMASK, &none, nil)
        throw StartFailure(Invocation(words).replaceCaller().description)
    }

    private func arguments(_ directory: String) throws -> [String] {
        if let newest = DataMarks(directory: directory).build,
            DataMarks.ownBuild.isOlder(than: newest)
        {
            throw StartFailure(
                "the newer build \(newest) has opened \(directory); run its 'client cluster up'")
        }
        let entry: HostEntry? = Files.text(entryFile).flatMap(HostLine.decode)
        clear()
        switch entry {
        case .found: return ["start"]
        case .join(let seed, let token):
            try HostLayout.write(token, to: tokenFile)
            return ["join", "--token-file", tokenFile, "--", seed]
        case .resume, nil:
            // If the database is unreadable, start anyway: the daemon repairs it or says why.
            let isEmpty = try? LocalNode(directory: directory).identity() == nil
            guard isEmpty == true else { return ["start"] }
            throw StartFailure(
                "\(directory) holds no node; mount its disk, or run 'client cluster up' again")
        }
    }
}

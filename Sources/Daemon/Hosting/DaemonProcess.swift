import OperatingSystem
import ArgumentParser
import ControlAPI
import Foundation
import NodeIO

/// The daemon on this machine that has a data directory open, however it was started.
struct DaemonProcess {
    let id: pid_t
    private let directory: String

    /// How long a daemon gets to exit after a signal; matches the systemd unit.
    private static let stopTimeMax: Duration = .seconds(30)

    /// Finds the daemon by the lock file's PID; `nil` unless that process has the file open.
    init?(using directory: String) {
        let lock = Files.realPath("\(directory)/lock")
        guard let id = Files.text(lock).flatMap({ pid_t($0) }),
            Files.names(in: "/proc/\(id)/fd").contains(where: {
                Files.linkTarget("/proc/\(id)/fd/\($0)") == lock
            })
        else { return nil }
        (self.id, self.directory) = (id, directory)
    }

    /// The folders of all running programs that this user may look at.
    static func programFolders() -> Set<String> {
        Set(Files.names(in: "/proc").compactMap { pid_t($0) }.map(folder(of:)))
    }

    /// The folder of the daemon's executable.
    var folder: String { Self.folder(of: id) }

    var variables: [String: String] {
        Dictionary(strings("environ").compactMap(\.keyAndValue)) { $1 }
    }

    /// The options that the daemon was started with.
    func options() throws -> OptionTexts {
        var words = Array(strings("cmdline").dropFirst())
        // The daemon has erased the token's value from its command line.
        words.removeAll { $0 == "--token" || $0.hasPrefix("--token=") }
        let command = try? DaemonCommand.parseAsRoot(words)
        guard
            let arguments = (command as? StartCommand)?.arguments
                ?? (command as? JoinCommand)?.arguments
        else {
            throw StartFailure(
                "process \(id) uses \(directory), with options that this build cannot read; stop it"
            )
        }
        let folder = Files.realPath("/proc/\(id)/cwd")
        return try StoredOptions.effective(
            variables, given: arguments.given, in: folder == "/" ? "" : folder)
    }

    /// Stops the daemon; its tasks keep running.
    func stop() throws {
        guard let ending = Descriptor(process: id) else { return }
        for signal in [SIGTERM, SIGKILL] {
            kill(id, signal)
            kill(id, SIGCONT)
            if ending.awaitInput(until: .now + Self.stopTimeMax) { return }
        }
        throw StartFailure("the daemon (process \(id)) does not stop; check the host's disk")
    }

    private func strings(_ file: String) -> [String] {
        (Files.read("/proc/\(id)/\(file)") ?? []).split(separator: 0).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    private static func folder(of id: pid_t) -> String {
        ((Files.linkTarget("/proc/\(id)/exe") ?? "") as NSString).deletingLastPathComponent
    }

}

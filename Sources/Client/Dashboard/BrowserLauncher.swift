import Foundation
import Glibc

/// Opens a link in the user's browser.
struct BrowserLauncher {
    /// The program and the arguments that precede the link.
    let command: [String]

    /// Uses the first entry of `BROWSER`, or `xdg-open` on a desktop; `nil` if there is neither.
    ///
    /// Under `sudo` it is always `nil`, because the browser would run as another user.
    init?(_ environment: [String: String]) {
        func isSet(_ name: String) -> Bool { environment[name]?.isEmpty == false }
        guard !isSet("SUDO_USER") else { return nil }
        let chosen = environment["BROWSER"]?.prefix { $0 != ":" }.split(separator: " ") ?? []
        guard !chosen.isEmpty || isSet("DISPLAY") || isSet("WAYLAND_DISPLAY") else { return nil }
        command = chosen.isEmpty ? ["xdg-open"] : chosen.filter { $0 != "%s" }.map(String.init)
    }

    /// Starts the browser without waiting for it, and calls `failed` with the cause if it fails.
    func open(_ link: String, failed: @escaping @Sendable (String) -> Void) {
        let program = command.first ?? ""
        var process: pid_t = 0
        let code = Self.spawn(command + [link], &process)
        guard code == 0 else { return failed("\(program): \(String(cString: strerror(code)))") }
        Thread.detachNewThread { [process] in
            var status: Int32 = 0
            while waitpid(process, &status, 0) < 0, errno == EINTR {}
            if status != 0 { failed("\(program) failed") }
        }
    }

    /// The browser outlives the client, so it gets none of its descriptors, signals or Ctrl-C.
    private static func spawn(_ words: [String], _ process: inout pid_t) -> Int32 {
        var (actions, attributes) = (posix_spawn_file_actions_t(), posix_spawnattr_t())
        posix_spawn_file_actions_init(&actions)
        posix_spawnattr_init(&attributes)
        let arguments = words.map { strdup($0) }
        defer {
            posix_spawn_file_actions_destroy(&actions)
            posix_spawnattr_destroy(&attributes)
            for argument in arguments { free(argument) }
        }
        let open = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
        for descriptor in open.compactMap({ Int32($0) }) {
            posix_spawn_file_actions_addclose(&actions, descriptor)
        }
        for descriptor: Int32 in 0...2 {
            posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_RDWR, 0)
        }
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigfillset(&signals)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(
            &attributes,
            Int16(POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        return posix_spawnp(&process, words[0], &actions, &attributes, arguments + [nil], environ)
    }
}

import Foundation
import OperatingSystem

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
        var browser = Invocation(searching: command + [link])
        // The browser outlives the client, so don't share descriptors, ignored signals or Ctrl-C.
        (browser.closesOthers, browser.ignoredSignals, browser.group) = (true, .nothing, .own)
        do {
            let child = try browser.start()
            Thread.detachNewThread { if child.wait().code != 0 { failed("\(program) failed") } }
        } catch {
            failed("\(program): \(error.cause)")
        }
    }
}

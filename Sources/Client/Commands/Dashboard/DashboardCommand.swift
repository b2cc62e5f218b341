import APIClient
import ArgumentParser
import Console
import Dispatch
import Foundation
import Glibc
import NIOCore
import OperatingSystem

/// `client dashboard`: serves a node's dashboard on loopback, behind a one-time link.
struct DashboardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dashboard", abstract: "Open the cluster's dashboard in a browser.",
        discussion: """
            Serves the dashboard on 127.0.0.1 until interrupted, with the role of your socket or \
            login. Prints a link that works once, within \(linkMinutes) minutes. Press Enter, or \
            send SIGUSR1, for another link.

            To use a browser on another machine:
              ssh -t -L 8700:127.0.0.1:8700 HOST client dashboard --port 8700
            """)

    private static let linkMinutes = DashboardSessions.linkLifetime.components.seconds / 60

    @OptionGroup var common: CommonOptions
    @Option(help: "Port to listen on (default: any free port).")
    var port: Int?
    @Flag(help: "Print the link without opening a browser.")
    var noOpen = false

    func validate() throws {
        if let port, !(0...65_535).contains(port) {
            throw ValidationError("--port \(port): expected a port from 1 to 65535")
        }
    }

    func run() async throws {
        let node = try await reporting { try await connect() }
        let hasKeyboard = Keyboard.isPresent
        let proxy = try await listen(
            for: node,
            renewal: hasKeyboard
                ? "Press Enter in the terminal where 'client dashboard' runs"
                : "Run 'kill -USR1 \(getpid())' where 'client dashboard' runs")
        let showLink: @Sendable () -> Void = { Output.line(proxy.makeLink()) }
        let sources =
            ([SIGINT] + SignalSources.ends).map { SignalSources.begin($0) { proxy.stop() } }
            + [SignalSources.begin(SIGUSR1, showLink)]
        defer { withExtendedLifetime(sources) {} }
        Output.error("Serving the dashboard of \(node.name).")
        Output.error("This link works once, within \(Self.linkMinutes) minutes:")
        showLink()
        Output.error(
            hasKeyboard
                ? "Press Enter for a new link, or Ctrl-C to stop."
                : "For a new link, run: kill -USR1 \(getpid())")
        Keyboard.listen { _ in showLink() }
        if !noOpen { openBrowser(at: proxy) }
        await proxy.run()
    }

    /// Checks that the node is there, and accepts the login.
    private func connect() async throws -> Connection {
        let node = try common.connection
        _ = try await node.access()
        return node
    }

    private func listen(for node: Connection, renewal: String) async throws -> DashboardProxy {
        do {
            return try await DashboardProxy(to: node, port: port ?? 0, renewal: renewal)
        } catch let error as IOError {
            throw ClientFailure(
                "cannot listen on 127.0.0.1:\(port ?? 0): "
                    + "\(errorText(error.errnoCode)); choose another --port, or " + "omit it")
        }
    }

    private func openBrowser(at proxy: DashboardProxy) {
        let environment = ProcessInfo.processInfo.environment
        guard let browser = BrowserLauncher(environment) else {
            guard port == nil, environment["SSH_CONNECTION"] != nil else { return }
            return Output.error(
                "To reach it from your own machine: ssh -N -L \(proxy.port):127.0.0.1:"
                    + "\(proxy.port) HOST")
        }
        // Bind the link to our user ID: other users can read the browser's command line.
        browser.open(proxy.makeLink(for: geteuid())) { cause in
            Output.notice("cannot open a browser (\(cause)); open the link yourself")
        }
    }
}

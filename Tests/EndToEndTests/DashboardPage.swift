import Foundation
import Glibc
import Subprocess
import Synchronization
import SystemPackage
import TestSupport

/// A node's dashboard in headless Chromium, opened through `client dashboard`.
///
/// The page stays open and updates by itself, also across a restart of its node.
final class DashboardPage: Sendable {
    /// What the dashboard's overview page shows.
    struct Reading: Decodable, Equatable {
        /// Whether the dashboard says that it cannot reach its node.
        var isStale = false
        /// Whether the page shows the cluster as healthy; `nil` until the node's first answer.
        var isHealthy: Bool?
        /// The text of the health panel, with problems and remedies.
        var health = ""
        /// The state shown for each node, by name.
        var nodes: [String: String] = [:]
    }

    static let node = "/usr/bin/node"

    /// Whether Chromium and Node are installed.
    static let isAvailable =
        FileManager.default.isExecutableFile(atPath: node)
        && ["/usr/bin/chromium", "/usr/bin/chromium-browser"].contains {
            FileManager.default.isExecutableFile(atPath: $0)
        }

    private let latest = Mutex<Result<Reading, NeverHappened>>(.success(Reading()))

    /// Runs `body` with the page open, and then ends the browser and the client.
    static func open(on node: TestNode, _ body: (DashboardPage) async throws -> Void) async throws {
        let page = DashboardPage()
        let (started, announce) = AsyncStream<pid_t>.makeStream()
        let watcher = Task {
            await page.watch(node) { announce.yield($0) }
            announce.finish()
        }
        var id: pid_t?
        for await first in started.prefix(1) { id = first }
        var failure: (any Error)?
        do {
            try await body(page)
        } catch {
            failure = error
        }
        if let id, (try? await page.read()) != nil { kill(id, SIGTERM) } else { watcher.cancel() }
        await watcher.value
        if let failure { throw failure }
    }

    /// What the dashboard's overview showed at most a tenth of a second ago.
    ///
    /// - Throws: `NeverHappened` if the browser has ended or a script of the page has failed.
    func read() async throws -> Reading {
        try latest.withLock { $0 }.get()
    }

    private func watch(_ node: TestNode, onReading: @escaping @Sendable (pid_t) -> Void) async {
        let overrides = Dictionary(
            uniqueKeysWithValues: node.environment.map {
                (Environment.Key(stringLiteral: $0), Optional($1))
            })
        let result = try? await Subprocess.run(
            .path(FilePath(DashboardPage.node)),
            arguments: [
                Checkout.path("Tests/Scenarios/Dashboard/watch.mjs"), Program.path("client").string,
            ],
            environment: .inherit.updating(overrides), input: .none, output: .sequence,
            error: .fileDescriptor(.standardError, closeAfterSpawningProcess: false)
        ) { execution in
            for try await line in execution.standardOutput.strings() {
                let reading = try JSONDecoder().decode(Reading.self, from: Data(line.utf8))
                latest.withLock { $0 = .success(reading) }
                onReading(pid_t(execution.processIdentifier.value))
            }
        }
        let end = "the dashboard's browser ended: \(result?.terminationStatus.shellCode ?? -1)"
        latest.withLock { $0 = .failure(NeverHappened(description: end)) }
    }
}

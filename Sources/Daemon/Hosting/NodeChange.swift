import ControlAPI
import Foundation
import NodeIO
import Runner
import Secrets

/// Restarts a host's node with this build and new options; restores the old options on failure.
struct NodeChange {
    private let layout: HostLayout
    private let choices: NodeChoices
    private var service: any NodeService
    private let stored: StoredOptions

    /// How long a node gets to become healthy: longer than a lease of the profile `wan`.
    private static let settleTimeMax: Duration = .seconds(60)
    private static let pollInterval: Duration = .milliseconds(100)

    init(layout: HostLayout, choices: NodeChoices) {
        (self.layout, self.choices, service) = (layout, choices, layout.service)
        stored = StoredOptions(path: layout.optionsFile)
    }

    mutating func apply(_ entry: HostEntry, before: HostReport, notes: inout [String]) async throws
    {
        let builds = BuildFolders(layout: layout)
        try LocalFolder.check(choices.node.directory, making: true)
        try stored.write(choices.former)
        try builds.select()
        notes += try service.install()
        try stored.beginChange()
        do {
            try stored.write(choices.wanted)
            // For a new node, commit the options now, so that its data is found after a crash.
            if !entry.isResuming { stored.commitChange() }
            try await restart(entry, before)
            if before.members.count > 1,
                ["bind", "advertise"].contains(where: before.changes.keys.contains)
            {
                try await choices.node.checkAddress()
            }
        } catch {
            let cause = HostAgent.cause(error)
            throw StartFailure(cause + (try await undo(entry, before, cause: cause)))
        }
        stored.commitChange()
        try service.enable()
        builds.prune()
    }

    /// Stops the daemon, whoever has started it; its tasks run on.
    mutating func stopDaemon() throws {
        try choices.node.process?.stop()
        try service.stop()
    }

    /// Restores the old options, and returns text to append to the error message.
    ///
    /// The build is not rolled back, since the new one has already opened the data.
    private mutating func undo(_ entry: HostEntry, _ before: HostReport, cause: String) async throws
        -> String
    {
        guard entry.isResuming else {
            try stopDaemon()
            // Restore the old options but keep `data-dir`, so that `down` finds the data.
            var options = choices.former
            if HostIdentity(owning: choices.node.directory) == layout.host {
                options["data-dir"] = choices.wanted["data-dir"]
            }
            try stored.write(options)
            // Add no hint about the network if the error blames a flag.
            guard case .join(let seed, _) = entry, !cause.contains(": --") else { return "" }
            return "; to join, it must reach \(seed) by TCP and UDP"
        }
        stored.rollBack()
        guard choices.former != choices.wanted else { return "" }
        do {
            try await restart(entry, before)
            try service.enable()
            return "; it runs with its former options again"
        } catch {
            return "; it has its former options back, but \(HostAgent.cause(error))"
        }
    }

    private mutating func restart(_ entry: HostEntry, _ before: HostReport) async throws {
        let launch = NodeLaunch(layout: layout)
        defer { launch.clear() }
        try stopDaemon()
        if !entry.isResuming { try launch.prepare(entry) }
        try service.start()
        let deadline = ContinuousClock.now + Self.settleTimeMax
        while let ailment = try await choices.node.ailment(
            needsQuorum: entry != .resume(needsQuorum: false), before: before)
        {
            guard service.isAlive else {
                throw StartFailure("it has exited: \(service.lastLogLine)")
            }
            guard ContinuousClock.now < deadline else {
                throw StartFailure("it is unhealthy: \(ailment)")
            }
            try await Task.sleep(for: Self.pollInterval)
        }
        guard choices.node.process?.folder == DataMarks.programFolder else {
            throw StartFailure(
                "something has started another daemon; remove the unit or override that runs it")
        }
    }
}

extension HostEntry {
    fileprivate var isResuming: Bool { if case .resume = self { true } else { false } }
}

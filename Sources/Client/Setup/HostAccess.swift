import APIClient
import Console
import ControlAPI
import Foundation
import Secrets

/// Logs in to hosts, and gets the privileges (root or not) that their nodes need.
struct HostAccess {
    private let wantsRootless: Bool
    /// The password for sudo that came on standard input.
    private let givenPassword: String?
    private let hasTerminal = isatty(0) != 0
    private let logins = HostLogins()

    private static let passwordTriesMax = 3

    init(wantsRootless: Bool, readsPassword: Bool) throws {
        self.wantsRootless = wantsRootless
        givenPassword = readsPassword ? try SecretInput.password(prompt: "sudo password: ") : nil
    }

    /// Logs in to `hosts`, except those that are aliases of a host in `known`.
    ///
    /// `installs` says whether a build will be installed on them.
    func open(
        _ hosts: [SSHHost], installs: Bool, onlyLooks: Bool = false, beside known: HostGroup = []
    ) throws -> HostGroup {
        var group = hosts.map(HostSession.init)
        logins.connect(group)
        for session in group where session.facts?.hasOwnNode == true {
            let duplicate = known.first { $0.facts?.machine == session.facts?.machine }
            guard let duplicate, duplicate.facts?.user != session.facts?.user,
                duplicate.report?.cluster == nil
            else { continue }
            throw ClientFailure(
                "the host of \(duplicate.host) has your rootless node; to replace that, first run "
                    + "'client cluster down --delete-data \(session.host)'")
        }
        let machines = known.compactMap { $0.facts?.machine }
        group.removeAll { $0.facts.map { machines.contains($0.machine) } ?? false }
        for (index, session) in group.enumerated() {
            guard let facts = session.facts else { continue }
            if let first = group[..<index].first(where: { $0.facts?.machine == facts.machine }) {
                throw ClientFailure(
                    "\(first.host) and \(session.host) are the same host; name it once")
            }
            if installs { session.failure = facts.obstacle }
        }
        // Apply `--rootless` only to hosts that the user listed; on other hosts it would hide nodes
        // that run as root.
        let wantsRootless = wantsRootless && known.isEmpty
        let mayObserve = onlyLooks && givenPassword == nil
        group.each { session in
            guard let facts = session.facts else { return }
            try session.take(
                facts.rights(wantsRootless: wantsRootless, isForNewNode: installs),
                mayObserve: mayObserve)
        }
        try givePasswords(group)
        try Self.checkNames(known + group)
        return group
    }

    /// Rejects hosts with the same name and home folder, since their nodes' files would collide.
    private static func checkNames(_ group: HostGroup) throws {
        let places = Dictionary(grouping: group.filter { $0.isRoot == false }) {
            $0.facts.map { "\($0.hostName) \($0.home)" }
        }
        guard let duplicates = places.values.first(where: { $0.count > 1 }) else { return }
        throw ClientFailure(
            "\(duplicates.names) have the same host name and home folder; give each its own host name"
        )
    }

    private func givePasswords(_ group: HostGroup) throws {
        var waiting: HostGroup { group.filter { $0.failure == nil && $0.isRoot == nil } }
        if let givenPassword { waiting.each { try $0.offer(givenPassword) } }
        for _ in 0..<Self.passwordTriesMax where hasTerminal && !waiting.isEmpty {
            let password = try SecretInput.password(prompt: "sudo password on \(waiting.names): ")
            guard !password.isEmpty else { break }
            waiting.each { try $0.offer(password) }
        }
        for session in waiting {
            session.failure =
                "sudo needs the right password; type it at a terminal, or use "
                + "--sudo-password-stdin or --rootless"
        }
    }
}

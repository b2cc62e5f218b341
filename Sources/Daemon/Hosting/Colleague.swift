import ControlAPI
import Foundation
import Model
import Messaging
import NodeIO
import Runner

/// Lets a person use this host's node, or takes that away.
struct Colleague {
    let name: String
    let node: LocalNode
    /// The group whose members may use the node; `nil` for a rootless node.
    let group: String?

    /// The most IDs or names that a note lists.
    private static let shownMax = 20

    /// Adds the person to the group, if they have an account here.
    func admit(_ reply: inout HostReply) async throws {
        guard let account = try await UserDatabase.account(named: name) else { return }
        reply.userID = account.user
        guard let group, !isIn(group) else { return }
        try HostTool.run(["gpasswd", "--add", name, group])
    }

    /// Removes the person from the group, and revokes the node's API tokens of that name.
    func dismiss(_ reply: inout HostReply) async throws {
        let account = try await UserDatabase.account(named: name)
        reply.userID = account?.user
        if let group, UserGroup.members(of: group).contains(name) {
            try HostTool.run(["gpasswd", "--delete", name, group])
            reply.notes.append("removed \(name) from the group \(group)")
        }
        guard node.process != nil else {
            throw StartFailure("its node is stopped, so its API tokens were not revoked")
        }
        if try await node.api.apiTokens().contains(where: { $0.name == name && !$0.revoked }) {
            try await node.api.revokeAPIToken(name)
            reply.notes.append("revoked the API tokens of \(name)")
        }
        guard let group, let account else { return }
        guard !isIn(group) else {
            throw StartFailure("\(group) is the primary group of \(name); change that with usermod")
        }
        guard Self.hasLogin(of: account.user, in: group) else { return }
        throw StartFailure(
            "\(name) is still logged in, and keeps access until logout; to end that, run there: "
                + "sudo pkill -u \(name)")
    }

    /// Removes the person's schedules and cancels their tasks; names what they leave behind.
    func stopWork(_ reply: inout HostReply) async throws {
        let api = node.api
        let schedules = try await (api.read(APIPaths.schedules) as [ScheduleView])
            .filter { $0.submitter == name }
        for schedule in schedules { try await api.removeSchedule(schedule.id) }
        note("removed the schedules", schedules.map(\.name), in: &reply)
        note("canceled the tasks", try await api.cancelTasks(of: name).map(Self.short), in: &reply)
        let sets = try await (api.read(APIPaths.data) as [DataView])
            .filter { $0.owner == name && $0.isCurrent }
        note(
            "kept the data sets (on a host: sudo client data rm NAME)", sets.map(\.name), in: &reply
        )
        let query = name.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? name
        let results: [TaskView] = try await api.read(
            "\(APIPaths.tasks)?unfetched=true&submitter=\(query)")
        note(
            "kept the results that nobody has fetched (on a host: sudo client cp ID: DIR, or discard)",
            results.map { Self.short($0.id) }, in: &reply)
    }

    private func note(_ what: String, _ names: [String], in reply: inout HostReply) {
        guard !names.isEmpty else { return }
        reply.notes.append("\(what): \(NameList(names, shownMax: Self.shownMax))")
    }

    private static func short(_ id: String) -> String { TaskID(id)?.shortText ?? id }

    private func isIn(_ group: String) -> Bool { UserGroup.has(name, in: group) }

    /// Whether a process of the user still has the group, apart from containers and systemd's own.
    private static func hasLogin(of user: UInt32, in group: String) -> Bool {
        guard let id = UserDatabase.group(named: group) ?? UInt32(group) else { return false }
        return Files.names(in: "/proc").filter { $0.allSatisfy(\.isNumber) }.contains { process in
            let lines = (Files.text("/proc/\(process)/status") ?? "").split(separator: "\n")
            func numbers(_ key: String) -> [UInt32] {
                (lines.first { $0.hasPrefix(key) } ?? "").split { !$0.isNumber }
                    .compactMap { UInt32($0) }
            }
            return numbers("Uid:").first == user && numbers("Groups:").contains(id)
                && numbers("NSpid:").count < 2
                && !["Name:\tsystemd", "Name:\t(sd-pam)"].contains(lines.first)
        }
    }
}

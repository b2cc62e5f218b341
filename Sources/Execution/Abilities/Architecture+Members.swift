package import Gossip
package import Model

extension MemberInfo {
    /// The member's architecture; one that reports none has a release that ran on x86-64 alone.
    package var architecture: Architecture? {
        guard let name = metadata.report?.architecture else { return .amd64 }
        return Architecture(name)
    }

    /// Whether the member runs tasks, or will when it is back.
    package var mayTakeTasks: Bool {
        state != .left && state != .evicted && NodeAbilities.runsTasks(metadata)
    }
}

extension Architecture {
    /// The architectures of the members that may take tasks.
    package static func offered(by members: [MemberInfo]) -> [Architecture] {
        allCases.filter { kind in members.contains { $0.architecture == kind && $0.mayTakeTasks } }
    }
}

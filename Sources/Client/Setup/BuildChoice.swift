import Console
import ControlAPI
import Model
import OperatingSystem

/// The builds that `client cluster up` installs: at most one for each architecture, all of one commit.
struct BuildChoice {
    private let builds: [ShippedBuild]

    /// The stamp that names the plan.
    var stamp: BuildStamp { builds[0].stamp }
    private var native: ShippedBuild? { builds.first { $0.architecture == .current } }

    /// Finds the builds in `folders`, and this client's own unless one of them replaces it.
    init(_ folders: [String]) throws {
        var builds = try folders.map(ShippedBuild.init)
        if !builds.contains(where: { $0.architecture == .current }) {
            let own = builds.isEmpty ? try ShippedBuild(nil) : try? ShippedBuild(nil)
            builds.insert(contentsOf: [own].compactMap { $0 }, at: 0)
        }
        for (index, build) in builds.enumerated().dropFirst() {
            if let twin = builds[..<index].first(where: { $0.architecture == build.architecture }) {
                throw ClientFailure(
                    "--build: \(twin.folder) and \(build.folder) are both for \(build.architecture); name one"
                )
            }
            guard build.stamp.isAsOld(as: builds[0].stamp) else {
                throw ClientFailure(
                    "--build: \(builds[0].folder) and \(build.folder) are of different commits; name "
                        + "a --build of one commit for each architecture")
            }
        }
        self.builds = builds
    }

    /// Validates the daemon options in `spec` by running a build's daemon; the hosts do so too.
    func check(_ spec: ClusterSpec) throws {
        guard let folder = native?.folder, !spec.settings.isEmpty || !spec.additions.isEmpty else {
            return
        }
        let agent = try ChildProcess(Invocation(["\(folder)/daemon", "host", "agent"]))
        try spec.check {
            try agent.send(HostLine.encode(HostRequest.check(option: $0.option, values: $0.values)))
            let line = try agent.line()
            guard let reply: HostReply = HostLine.decode(line) else { return line }
            return reply.failure
        }
    }

    /// Gives a host the build for its architecture; without one, it keeps its own of the same commit.
    func install(on host: HostSession, keeps: Bool = true) throws {
        guard let architecture = host.facts?.architecture else { return }
        if let build = builds.first(where: { $0.architecture == architecture }) {
            return try host.install(build, packedWith: native, keeps: keeps)
        }
        guard try !host.chooseOwnBuild(asOldAs: stamp) else { return }
        throw ClientFailure(
            "it needs a build for \(architecture); make one of the same commit on such a machine "
                + "with Scripts/package, unpack its archive here, and add --build FOLDER")
    }
}

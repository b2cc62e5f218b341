import APIClient
import Console
import ControlAPI
import Model

/// A host's connection and known state during one command.
///
/// `HostGroup` uses it from one thread at a time.
final class HostSession: @unchecked Sendable {
    let host: SSHHost
    private(set) var facts: HostFacts?
    /// Whether the host's node runs as root; `nil` until the shell has the privileges it needs.
    private(set) var isRoot: Bool?
    /// The build that this command has selected for the host.
    private(set) var build: BuildStamp?
    private(set) var hasAgent = false
    private(set) var report: HostReport?
    /// The latest reply to a request that was not quiet.
    private(set) var reply = HostReply()
    /// The error after which this host is skipped.
    var failure: String?
    /// Why the latest login was refused, if a retry with prompts may still succeed.
    var refusal: SSHRefusal?
    /// The host's jump host or proxy; `nil` if there is none, or it was not looked up.
    var gateway: Gateway?
    private var connection: HostShell?
    /// Whether the shell's checks alone have shown that the host has no node.
    private var isEmpty = false

    /// The disk space that must stay free after installing, for the node's first data.
    private static let spareSizeBytes = 128 << 20

    init(_ host: SSHHost) { self.host = host }

    var state: HostState {
        if let report { return .inspected(report) }
        let cause = failure ?? "'client cluster up' has not set it up"
        return isEmpty ? .unfit(cause) : .unknown(cause)
    }

    /// Reports progress.
    func say(_ text: String) { Output.error("\(host): \(text)") }

    // MARK: Logging in

    func connect(_ prompts: SSHPrompts, settings: [String]) throws {
        refusal = nil
        do {
            connection = try HostShell(host, prompts, settings: settings)
        } catch {
            refusal = error as? SSHRefusal
            throw error
        }
        facts = HostFacts(try shell.run(HostScript.facts).lines)
        isEmpty = facts?.mayHaveNode == false
    }

    /// Acquires the privileges in `rights`, unless sudo needs a password.
    ///
    /// With `mayObserve`, read-only access is enough.
    func take(_ rights: HostFacts.Rights, mayObserve: Bool = false) throws {
        guard case .sudo(let isRequired) = rights else {
            return try settle(isRoot: rights == .root)
        }
        let sudo = try shell.run(HostScript.sudoState, awaiting: "sudo")
        if sudo.succeeded {
            try shell.becomeRoot(password: nil)
            return try settle(isRoot: true)
        }
        if mayObserve, !isRequired { return try settle(isRoot: false) }
        if mayObserve, try observe() { return }
        guard !sudo.lines.contains(where: { $0.hasSuffix(" is required") }) else { return }
        guard !isRequired else {
            throw ClientFailure(
                "changing root's node needs sudo, but using it does not: have an admin run 'client cluster add-user "
                    + "\(facts?.user ?? "USER")', and then run: client cluster use \(host)")
        }
        try settle(isRoot: false)
    }

    /// Inspects, without sudo, a node that runs as root; returns `false` if it was set up by hand.
    func observe() throws -> Bool {
        guard try shell.run(HostScript.chooseObserver).succeeded else { return false }
        isRoot = true
        try startAgent()
        try ask(.observe)
        return true
    }

    /// Becomes root if sudo accepts the password.
    func offer(_ password: String) throws {
        let trial = try shell.run(HostScript.sudoTrial, input: Array("\(password)\n".utf8))
        guard trial.succeeded else { return say(trial.lines.last ?? "sudo has refused") }
        try shell.becomeRoot(password: password)
        try settle(isRoot: true)
    }

    // MARK: Programs

    /// Copies the build to the host if it is missing, and selects it to run `daemon host agent`.
    func install(_ build: ShippedBuild, packedWith native: ShippedBuild?, keeps: Bool) throws {
        self.build = build.stamp
        guard try !shell.run(HostScript.choose(build.stamp)).succeeded else { return }
        guard try shell.run(HostScript.hasOnlyBuilds(for: build.architecture)).succeeded else {
            throw ClientFailure(
                "it shares ~/.local/lib/magpie with hosts of another architecture; log in as a user "
                    + "with sudo, or as one with another home")
        }
        let disk = try shell.run(HostScript.room).required(to: "make room for the programs")
        let fields = disk.last?.split(separator: " ") ?? []
        let neededMiB = (build.sizeBytes + Self.spareSizeBytes) >> 20
        if fields.count == 6, let freeKiB = Int(fields[3]), freeKiB >> 10 < neededMiB {
            throw ClientFailure(
                "the disk \(fields[5]) is full: \(freeKiB >> 10) MiB are free; make it \(neededMiB)"
            )
        }
        guard try shell.run(HostScript.runsPrograms).succeeded else {
            let point = fields.dropFirst(5).joined(separator: " ")
            throw ClientFailure(
                "\(point) is mounted noexec, so Magpie's programs cannot run from there; "
                    + (isRoot == true ? "" : "log in as a user with sudo, or ")
                    + "have an admin change /etc/fstab and run: sudo mount -o remount,exec \(point)"
            )
        }
        say("copying the build \(build.stamp)\(keeps ? "" : ", only for the checks")")
        for (index, archive) in try build.archives(packedWith: native).enumerated() {
            let script = HostScript.unpack(sizeBytes: archive.count, isCompressed: index > 0)
            try shell.run(script, input: archive, awaiting: "the programs to be unpacked")
                .required(to: "unpack the programs")
        }
        try shell.run(
            keeps ? HostScript.publish : HostScript.chooseUnpacked,
            awaiting: "the programs to reach the disk"
        )
        .required(to: "store the programs")
    }

    /// Selects the build of the host's node, if that is of the same commit as `other`.
    func chooseOwnBuild(asOldAs other: BuildStamp) throws -> Bool {
        let own = try shell.run(HostScript.ownBuild).lines.last.flatMap(BuildStamp.init(line:))
        guard let own, own.isAsOld(as: other) else { return false }
        build = own
        return try shell.run(HostScript.choose(own)).succeeded
    }

    /// Removes a build that was copied only for a dry run.
    func discardCopy() throws {
        guard isRoot != nil else { return }
        if hasAgent { try shell.endAgent() }
        _ = try shell.run(HostScript.discard)
    }

    func uninstall() throws {
        if hasAgent { try shell.endAgent() }
        try shell.run(HostScript.uninstall, awaiting: "the programs to be removed")
            .required(to: "remove the programs")
    }

    // MARK: The agent

    /// Starts the selected build's `daemon host agent`; `checksFitness` enables `daemon doctor`.
    func startAgent(checksFitness: Bool = true) throws {
        guard let facts else { return }
        try shell.begin(HostScript.agent(facts, checksFitness: checksFitness))
        // Reset `isEmpty`: the agent may find a node that the shell's check missed.
        (hasAgent, isEmpty) = (true, false)
    }

    /// Starts `daemon host agent` from a build that is already on the host, if there is one.
    func startInstalledAgent(checksFitness: Bool) throws {
        if try shell.run(HostScript.chooseAny).succeeded {
            return try startAgent(checksFitness: checksFitness)
        }
        guard try shell.run(HostScript.hasNode).succeeded else { return isEmpty = true }
        throw ClientFailure("its node was set up by hand; adopt it with 'client cluster up' first")
    }

    func inspect(_ options: HostOptions) throws {
        try ask(.inspect(options))
        if isRoot == false, facts?.hasRootNode == true {
            report?.otherNodes.append("root@\(host.host)")
        }
    }

    @discardableResult
    func ask(_ request: HostRequest, isQuiet: Bool = false) throws -> HostReply {
        let reply = try shell.ask(request)
        for note in reply.notes where !isQuiet || reply.failure != nil { say(note) }
        if !isQuiet { self.reply = reply }
        if let failure = reply.failure { throw ClientFailure(failure) }
        report = reply.report ?? report
        return reply
    }

    private var shell: HostShell {
        get throws {
            guard let connection else { throw ClientFailure("not connected") }
            return connection
        }
    }

    private func settle(isRoot: Bool) throws {
        try shell.run(HostScript.places(isRoot: isRoot)).required(to: "start a shell")
        self.isRoot = isRoot
    }
}

import Foundation
import Model

/// The OCI process description for an exec session: a copy of the task's description, with the
/// session's settings applied.
struct ExecProcessSpec {
    /// The OCI process specification, as JSON for the runtime.
    let json: Data

    /// Describes a program to run beside `process`, the task's main process.
    ///
    /// - Throws: `ContainerFailure` 127 or 126 if the program is missing or not executable;
    ///   `RunnerError` for a user unknown in the container.
    init(
        _ program: ExecProgram, in paths: ContainerPaths, beside process: Int32, mark: String,
        on node: RootlessUser?
    ) throws {
        guard let bytes = Files.read(paths.configurationFile),
            let document = try JSONSerialization.jsonObject(with: Data(bytes)) as? [String: Any],
            var description = document["process"] as? [String: Any],
            var capabilities = description["capabilities"] as? [String: Any],
            let settings = description["env"] as? [String],
            let directory = description["cwd"] as? String
        else { throw RunnerError("could not read the container's OCI configuration") }
        var user = ProcessUser(description["user"] as? [String: Any] ?? [:])
        let annotations = document["annotations"] as? [String: Any]
        let account = annotations?[BundleWriter.accountAnnotation].map { _ in
            UnixAccount(user: user.user, group: user.group, otherGroups: user.otherGroups)
        }
        // `/proc/PID/root` shows the container's root with all its mounts.
        let tree = RootTree("/proc/\(process)/root", as: account)
        var added = program.environment + [mark]
        if let wanted = program.user, account != nil {
            guard (try? tree.user(wanted))?.user == user.user else {
                throw RunnerError(
                    "cannot run as \(wanted): everything in this task runs as its submitter, UID "
                        + "\(user.user), as it uses the node's files or network; remove --user")
            }
        } else if let wanted = program.user {
            user = try tree.user(wanted)
            try BundleWriter.checkUser(user, node)
            let deviceGroups = DeviceRecord.read(paths, DeviceInventory())?.groups ?? []
            user.otherGroups += Set(deviceGroups).subtracting(user.otherGroups).sorted()
            added.insert("HOME=\(user.home)", at: 0)
            let own = user.user == 0 ? capabilities["bounding"] ?? [String]() : [String]()
            for kind in ["effective", "permitted"] { capabilities[kind] = own }
            for kind in ["inheritable", "ambient"] { capabilities[kind] = nil }
        }
        if program.terminal != nil { added.insert("TERM=xterm", at: 0) }
        let threads = annotations?[ThreadCounts.annotation] as? String ?? ""
        let environment = BundleWriter.merge(
            ThreadCounts.yielding(settings, to: added, annotated: threads), added)
        let place = program.workingDirectory ?? directory
        // Accept the task's own working directory even if the account cannot look it up.
        let isTasksOwn = account != nil && Files.linkTarget("/proc/\(process)/cwd") == place
        guard place.hasPrefix("/"), isTasksOwn || tree.entry(place)?.isDirectory == true else {
            throw RunnerError("the working directory \(place) is not a directory in the container")
        }
        try BundleWriter.find(
            program.command.first ?? "", in: tree, by: user, at: place,
            path: BundleWriter.searchPath(environment))
        description["args"] = program.command
        description["env"] = environment
        description["cwd"] = place
        description["capabilities"] = capabilities
        description["terminal"] = program.terminal != nil
        // Set the terminal size up front; if applied late, it looks like a resize to the program.
        description["consoleSize"] = program.terminal.map {
            ["height": Int($0.rows), "width": Int($0.columns)]
        }
        description["user"] = user.description
        json = try JSONSerialization.data(withJSONObject: description)
    }
}

extension ProcessUser {
    /// Reads the IDs from an OCI `user` object.
    init(_ description: [String: Any]) {
        self = .root
        user = UInt32(clamping: description["uid"] as? Int ?? 0)
        group = UInt32(clamping: description["gid"] as? Int ?? 0)
        otherGroups = (description["additionalGids"] as? [Int] ?? []).map {
            UInt32(clamping: $0)
        }
    }

    /// The IDs as an OCI `user` object.
    var description: [String: Any] {
        [
            "uid": Int(user), "gid": Int(group), "additionalGids": otherGroups.map(Int.init),
        ]
    }
}

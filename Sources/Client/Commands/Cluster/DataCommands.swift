import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model
import Workspace

/// `client data`: the data sets of the cluster.
struct DataCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "data", abstract: "Store data sets, which tasks use by name.",
        discussion: """
            A data set is sent once and kept on two nodes. Any user's task can then use it on any \
            node, without a local copy.

            Example:
              client data put imagenet /mnt/usb/imagenet
              client run --data imagenet:data/train python train.py
            """,
        subcommands: [
            DataListCommand.self, DataPutCommand.self, DataGetCommand.self, DataRemoveCommand.self,
        ], defaultSubcommand: DataListCommand.self)

    /// Names the schedules that go on using a version whose `NAME@VERSION` starts with `prefix`,
    /// and those that need the newest version of a set that is removed.
    static func noteSchedules(using prefix: String, except current: String = "", _ node: Connection)
        async
    {
        for schedule in (try? await node.schedules()) ?? [] {
            let mounts = try? await node.schedule(schedule.id).spec?.data
            let labels = (mounts ?? []).map { String($0.prefix { $0 != ":" }) }
            if current.isEmpty, labels.contains(where: { "\($0)@" == prefix }) {
                Output.notice(
                    "the runs of the schedule \(schedule.name) will fail without that data set")
            }
            guard let label = labels.first(where: { $0.hasPrefix(prefix) && $0 != current })
            else { continue }
            Output.notice(
                "the schedule \(schedule.name) goes on using \(label), until you remove the schedule"
            )
        }
    }
}

/// `client data list`: lists the stored versions of data sets.
struct DataListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List data sets, their versions, and the nodes that have them.",
        aliases: ["ls"])

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions

    /// The maximum number of node names in a row, except with `-o wide`.
    private static let nodesMax = 4

    func run() async throws {
        let versions = try await BlobAPI(common.connection).dataSets()
        try list.show(versions, name: { $0.isCurrent ? $0.name : nil }) {
            Self.table($0, isWide: list.isWide).lines
        }
        for version in versions where version.state == "displaced" {
            Output.notice(
                "\(version.name)@\(version.version) of \(version.owner) was replaced by a put that did not "
                    + "know of it, as during an outage; if it is the right one, get it and put it again"
            )
        }
    }

    static func table(_ versions: [DataView], isWide: Bool) -> Table {
        var table = Table(header: [
            "NAME", "VERSION", "SIZE", "ENTRIES", "OWNER", "PUT", "KEPT", "NODES",
        ])
        for version in versions {
            let nodes = version.nodes.prefix(isWide ? .max : nodesMax)
            table.rows.append([
                version.name, version.version, UsageText.short(version.tree.sizeBytes),
                "\(version.tree.entries)", version.owner, ClockZone.local.text(version.created),
                version.keptUntil.map { "until \(ClockZone.local.text($0))" } ?? "current",
                nodes.isEmpty ? "none reachable" : nodes.listed(of: version.nodes.count),
            ])
        }
        return table
    }
}

/// `client data put`: stores a folder.
struct DataPutCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "put", abstract: "Store a folder or a file as a data set.",
        discussion: """
            All users of the cluster can read it, and only you or an admin can replace it. A second \
            put sends what has changed, and an interrupted one resumes. The version that it \
            replaces stays for 7 days. Waits until a second node has a copy, then prints \
            NAME@VERSION.
            """)

    @OptionGroup var common: CommonOptions
    @Argument(help: "Name of the data set.") var name: String
    @Argument(
        help: ArgumentHelp(
            "Folder or file to store. Ignore files do not apply; its .git stays behind, and so do "
                + "the logins of clones in it."))
    var path: String
    @Flag(help: "Store the files that links lead to, in place of the links.") var followLinks =
        false
    @Flag(help: "Store files that are still being appended to, as far as they were read.")
    var allowGrowth = false
    @Flag(help: "Store files that others may not read here, or that are named like keys, too.")
    var publishPrivate = false
    @Flag(help: "Replace another user's data set. Needs the role admin.") var force = false

    func run() async throws {
        var upload = try DataUpload(name, from: path, followsLinks: followLinks, common.connection)
        (upload.force, upload.allowsGrowth) = (force, allowGrowth)
        upload.publishesPrivate = publishPrivate
        let label = "\(name)@\(try await upload.run().version)"
        await DataCommand.noteSchedules(using: "\(name)@", except: label, try common.connection)
        Output.line(label)
    }
}

/// `client data get`: copies a data set to this machine.
struct DataGetCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get", abstract: "Copy a data set, or a part of it, to this machine.")

    @OptionGroup var common: CommonOptions
    @Argument(help: ArgumentHelp("What to copy: NAME[@VERSION][:PATH].", valueName: "name"))
    var source: String
    @Argument(help: "Where to put it (default: the folder NAME, or with PATH the current folder).")
    var destination: String?
    @Flag(help: "Replace local files that have other content; they are backed up.") var force =
        false

    func run() async throws {
        var download = try DataDownload(source, common.connection)
        download.force = force
        try await download.run(to: destination)
    }
}

/// `client data rm`: removes data sets, or versions of them.
struct DataRemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove data sets, or earlier versions.",
        discussion: """
            Tasks that were already submitted keep their version, also for retries. Nodes free the \
            space an hour after the last such task is removed, or sooner if they need it.
            """, aliases: ["remove"])

    @OptionGroup var common: CommonOptions
    @Argument(
        help: ArgumentHelp("NAME for all versions of a set, or NAME@VERSION.", valueName: "name"))
    var names: [String]

    func run() async throws {
        let sets = try names.map(DataMount.parts)
        guard sets.allSatisfy({ $0.path == nil }) else {
            throw InvalidInput(
                "data rm: only whole versions can be removed; to drop some files, put the set again"
            )
        }
        let connection = try common.connection
        var hasFailed = false
        for (name, version, _) in sets {
            do {
                try await BlobAPI(connection).remove(data: name, version: version)
                await DataCommand.noteSchedules(using: "\(name)@\(version ?? "")", connection)
            } catch let error as ServerError where sets.count > 1 {
                Output.notice(error.message)
                hasFailed = true
            }
        }
        if hasFailed { throw ClientExit(1) }
    }
}

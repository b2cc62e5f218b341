import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model
import Secrets

/// `client image`: the images of the cluster.
struct ImageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "image", abstract: "Manage the cluster's images.",
        discussion: """
            Image names are cluster-wide. An image that is imported or pulled on one node can run \
            on every node; nodes copy images from each other.
            """,
        subcommands: [
            ImageListCommand.self, ImageImportCommand.self, ImagePullCommand.self,
            ImageRemoveCommand.self, ImagePruneCommand.self,
        ], defaultSubcommand: ImageListCommand.self)
}

/// `client image ls`: lists image names.
struct ImageListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List images.",
        discussion: """
            The HERE column shows whether the connected node has a complete copy.
            """, aliases: ["list"])

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions

    func run() async throws {
        try list.show(try await common.connection.images(), name: \.name) {
            Self.table($0, isWide: list.isWide).lines
        }
    }

    static func table(_ images: [ImageView], isWide: Bool) -> Table {
        var table = Table(
            header: ["NAME", "IMAGE", "SIZE", "HERE", "NAMED"] + (isWide ? ["NODE", "OWNER"] : []))
        let hasArchitectures = images.compactMap(\.arch).contains {
            $0 != "\(Architecture.current)"
        }
        if hasArchitectures { table.rows[0].append("ARCH") }
        for image in images {
            let digest = String(image.digest.dropFirst("sha256:".count))
            table.rows.append(
                [
                    image.name, isWide ? digest : String(digest.prefix(12)),
                    UsageText.short(image.size),
                    image.present ? "yes" : "no", ClockZone.local.text(image.named),
                ] + (isWide ? [image.node, image.owner ?? "-"] : [])
                    + (hasArchitectures ? [image.arch ?? "-"] : []))
        }
        return table
    }
}

/// `client image import`: imports a file or a directory.
struct ImageImportCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Import an image from a file or directory.",
        discussion: """
            The path is a tar archive (plain, gzip, xz or zstd) of a root file system, an OCI \
            layout or 'docker save' output, or a directory with a root file system or an OCI \
            layout. If it contains several images, the name selects one.

            All users of the cluster can read the image. Waits until a second node has a copy, then \
            prints the image's digest. Other nodes fetch the image when they need it.

            Example:
              client image import app.tar app:1.0
            """)

    @OptionGroup var common: CommonOptions
    @Argument(help: "Archive or directory to import.") var path: String
    @Argument(help: "Name for the image: NAME or NAME:TAG.") var name: String
    @Flag(help: "Import an image that has private files, such as a key of mode 600.")
    var publishPrivate = false

    func run() async throws {
        let image = try await common.connection.importImage(
            at: path, as: name, publishesPrivate: publishPrivate)
        Output.notice(image.notice)
        Output.line(image.digest)
    }
}

/// `client image pull`: gets an image from a registry.
struct ImagePullCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pull", abstract: "Pull an image from a registry into the cluster.",
        discussion: """
            The connected node downloads the image, and other nodes copy it when they need it. \
            Prints the image's digest.

            Example:
              client image pull alpine:3.20
            """)

    @OptionGroup var common: CommonOptions
    @Argument(help: "Image reference: [HOST[:PORT]/]PATH[:TAG][@DIGEST].") var reference: String
    @Option(help: "Name for the image in the cluster (default: the reference).")
    var name: String?
    @Option(
        help: ArgumentHelp(
            "File that contains USER:PASSWORD (default: the credentials saved by "
                + "'docker login' or 'podman login').", valueName: "file"))
    var credentials: String?
    @Option(help: ArgumentHelp("PEM file with the registry's CA certificate.", valueName: "file"))
    var authority: String?
    @Option(
        help: ArgumentHelp(
            "CPU architecture: x86_64 (or amd64), or aarch64 (or arm64). A name has one (default: "
                + "one that the nodes have; of two, that of the name, or else of the connected node).",
            valueName: "name"))
    var arch: String?

    func run() async throws {
        var request = PullRequest(
            reference: reference, name: name, credentials: try text(of: credentials),
            authority: try text(of: authority))
        request.arch = arch
        Output.line(try await common.connection.pull(request).digest)
    }

    private func text(of path: String?) throws -> String? {
        guard let path else { return nil }
        do {
            return TextFile.trimmed(try TextFile(path: path).normalizedText)
        } catch {
            throw InvalidInput("image pull: the file \(path) \(error)")
        }
    }
}

/// `client image rm`: removes image names.
struct ImageRemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove image names.",
        discussion: """
            Tasks that were already submitted with a name keep their image. To free disk space, \
            run 'client image prune'.
            """, aliases: ["remove"]
    )

    @OptionGroup var common: CommonOptions
    @Argument(help: ArgumentHelp("Image names to remove.", valueName: "name")) var names: [String]

    func run() async throws {
        for name in names { try await common.connection.remove(image: name) }
    }
}

/// `client image prune`: frees disk space on one node.
struct ImagePruneCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Delete unused images from one node.",
        discussion: """
            Acts on the connected node only. Keeps the images of unfinished tasks, and the \
            replicas that this node stores for the cluster.
            """)

    @OptionGroup var common: CommonOptions

    func run() async throws {
        let reply = try await common.connection.pruneImages()
        Output.lines(reply.removed)
        Output.error("\(UsageText.short(reply.bytes)) freed")
    }
}

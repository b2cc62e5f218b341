import ArgumentParser
import ControlAPI
import Foundation
import Glibc
import Model
import NIOCore
import NIOHTTP1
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

/// `client image ls`: all names.
struct ImageListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List images.",
        discussion: """
            The HERE column shows whether the connected node has a complete copy.
            """, aliases: ["list"])

    @OptionGroup var common: CommonOptions
    @OptionGroup var list: ListOptions

    func run() async throws {
        let images = try await reporting {
            try await Connection(common.node).ask(.GET, APIPaths.images, as: [ImageView].self)
        }
        switch list.output {
        case .json: Output.line(try json(images))
        case .name: for image in images { Output.line(image.name) }
        case .table, .wide:
            for line in ImageListCommand.table(images, isWide: list.output == .wide).lines {
                Output.line(line)
            }
        }
    }

    static func table(_ images: [ImageView], isWide: Bool) -> Table {
        var table = Table(
            header: ["NAME", "IMAGE", "SIZE", "HERE", "NAMED"] + (isWide ? ["NODE", "OWNER"] : []))
        for image in images {
            let digest = String(image.digest.dropFirst("sha256:".count))
            table.rows.append(
                [
                    image.name, isWide ? digest : String(digest.prefix(12)), size(image.size),
                    image.present ? "yes" : "no", ClockZone.local.text(image.named),
                ] + (isWide ? [image.node, image.owner ?? "-"] : []))
        }
        return table
    }
}

/// `client image import`: takes a file or a directory in.
struct ImageImportCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Import an image from a file or directory.",
        discussion: """
            The path is a tar archive (plain, gzip, xz or zstd) of a root file system, an OCI \
            layout or 'docker save' output, or a directory with a root file system or an OCI \
            layout. If it contains several images, the name selects one.

            Waits until a second node has a copy, then prints the image's digest. Other nodes \
            fetch the image when they need it.

            Example:
              client image import app.tar app:1.0
            """)

    @OptionGroup var common: CommonOptions
    @Argument(help: "Archive or directory to import.") var path: String
    @Argument(help: "Name for the image: NAME or NAME:TAG.") var name: String

    func run() async throws {
        let image = try await reporting {
            let target = try ImageCommand.escaped(name)
            var source = try ImportSource(path)
            let bar = ProgressBar("importing", totalBytes: source.sizeBytes)
            defer { bar.finish() }
            source.progress = bar
            return try await Connection(common.node).upload(
                "\(APIPaths.images)?name=\(target)", source, as: ImageView.self)
        }
        if let notice = image.notice { Output.error("client: \(notice)") }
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

    func run() async throws {
        let image = try await reporting {
            let request = PullRequest(
                reference: reference, name: name, credentials: try text(of: credentials),
                authority: try text(of: authority))
            return try await ImagePull(connection: Connection(common.node)).pull(request)
        }
        Output.line(image.digest)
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

/// `client image rm`: takes names away.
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
        try await reporting {
            let connection = try Connection(common.node)
            for name in names {
                try await connection.ask(
                    .DELETE, "\(APIPaths.images)?name=\(try ImageCommand.escaped(name))")
            }
        }
    }
}

/// `client image prune`: makes room on one node.
struct ImagePruneCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prune", abstract: "Delete unused images from one node.",
        discussion: """
            Acts on the connected node only. Keeps the images of unfinished tasks, and the \
            replicas that this node stores for the cluster.
            """)

    @OptionGroup var common: CommonOptions

    func run() async throws {
        let reply = try await reporting {
            try await Connection(common.node).ask(
                .POST, "\(APIPaths.images)/prune", as: PruneReply.self,
                timeout: ImageCommand.timeMax)
        }
        for image in reply.removed { Output.line(image) }
        Output.error("\(size(reply.bytes)) freed")
    }
}

extension ImageCommand {
    /// How long a node may take to import or pull.
    static let timeMax: TimeAmount = .hours(1)

    /// A name as a part of a query.
    ///
    /// - Throws: `InvalidInput` for what is no name.
    static func escaped(_ name: String) throws -> String {
        guard let whole = ImageName(name)?.storedText,
            let escaped = whole.addingPercentEncoding(withAllowedCharacters: .alphanumerics)
        else {
            throw InvalidInput(
                "\(name.isEmpty ? "''" : name) is not a valid image name; use NAME or "
                    + "NAME:TAG, in lower case")
        }
        return escaped
    }
}

/// What is imported: a file's bytes, or the tarball of a directory while it is made.
struct ImportSource: AsyncSequence, Sendable {
    typealias Element = ByteBuffer

    /// How much is read at a time, in bytes.
    static let chunkSizeBytes = 256 << 10

    /// The size of a regular file; `nil` for a directory or a pipe.
    let sizeBytes: UInt64?
    /// Counts the bytes that were read.
    var progress: ProgressBar?
    private let path: String
    private let isDirectory: Bool

    /// - Throws: `InvalidInput` when there is nothing that can be read.
    init(_ path: String) throws {
        var isDirectory: ObjCBool = false
        guard FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory) else {
            throw InvalidInput("image import: no such file or directory: \(path)")
        }
        guard access(path, R_OK) == 0 else {
            throw InvalidInput(
                "image import: cannot read \(path): \(String(cString: strerror(errno)))")
        }
        self.path = path
        self.isDirectory = isDirectory.boolValue
        var status = stat()
        let isFile = stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
        sizeBytes = isFile ? UInt64(status.st_size) : nil
    }

    func makeAsyncIterator() -> Reader { Reader(path, isDirectory: isDirectory, progress) }

    /// Reads on a thread that may block; its state belongs to its queue.
    final class Reader: AsyncIteratorProtocol, @unchecked Sendable {
        private let queue = DispatchQueue(label: "import")
        private let path: String
        private let isDirectory: Bool
        private let progress: ProgressBar?
        private var file: FileHandle?
        private var tar: Process?

        init(_ path: String, isDirectory: Bool, _ progress: ProgressBar?) {
            self.progress = progress
            self.path = path
            self.isDirectory = isDirectory
        }

        func next() async throws -> ByteBuffer? {
            try await withCheckedThrowingContinuation { continuation in
                queue.async { continuation.resume(with: Result { try self.read() }) }
            }
        }

        private func read() throws -> ByteBuffer? {
            let handle = try file ?? open()
            file = handle
            let data = try handle.read(upToCount: ImportSource.chunkSizeBytes) ?? Data()
            progress?.advance(by: UInt64(data.count))
            guard data.isEmpty else { return ByteBuffer(bytes: data) }
            if let tar {
                tar.waitUntilExit()
                guard tar.terminationStatus == 0 else {
                    throw InvalidInput(
                        "image import: tar could not read all of \(path) (exit code "
                            + "\(tar.terminationStatus))")
                }
            }
            return nil
        }

        private func open() throws -> FileHandle {
            guard isDirectory else { return try FileHandle(forReadingFrom: URL(filePath: path)) }
            let process = Process()
            let pipe = Pipe()
            process.executableURL = URL(filePath: "/usr/bin/env")
            process.arguments = [
                "tar", "--directory", path, "--create", "--numeric-owner", "--xattrs", ".",
            ]
            process.standardOutput = pipe
            try process.run()
            tar = process
            return pipe.fileHandleForReading
        }
    }
}

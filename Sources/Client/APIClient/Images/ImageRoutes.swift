import AsyncHTTPClient
import Console
package import ControlAPI
import Model
import NIOHTTP1

/// When `client run` pulls its image.
package enum PullPolicy: String, CaseIterable, Sendable { case never, missing, always }

extension Connection {
    private static let pullPath = "\(APIPaths.images)/pull"
    /// How long a node may take to import, pull or prune.
    private static let imageWait: Duration = .seconds(3_600)

    /// All image names.
    package func images() async throws -> [ImageView] { try await call(.GET, APIPaths.images) }

    /// Imports a local archive or directory, with a progress bar.
    package func importImage(at file: String, as name: String, publishesPrivate: Bool) async throws
        -> ImageView
    {
        let path = try Self.path(ofImage: name) + (publishesPrivate ? "&publish_private=true" : "")
        let source = try ImportSource(file)
        defer { source.progress.finish() }
        return try await upload(
            .POST, path, .stream(source, length: .unknown), timeout: Self.imageWait
        ).decoded()
    }

    /// Removes an image name.
    package func remove(image name: String) async throws {
        try await ask(.DELETE, Self.path(ofImage: name))
    }

    /// Deletes the images that this node does not need.
    package func pruneImages() async throws -> PruneReply {
        try await call(.POST, "\(APIPaths.images)/prune", timeout: Self.imageWait)
    }

    /// Pulls a task's image into the cluster if the policy calls for it.
    ///
    /// The client pulls, and not the node that runs the task, so that credentials stay out of the
    /// task table and a registry's failure reaches the user at once.
    package func prepare(image: String, _ policy: PullPolicy, arch: String? = nil) async throws {
        guard policy != .never, let name = ImageName(image) else { return }
        let lookup = try await lookUp(name)
        if policy == .missing, lookup.digest != nil { return }
        do {
            var request = PullRequest(reference: image)
            // Pulling again keeps the architecture, since others may use the name too.
            request.arch = lookup.arch ?? arch.flatMap { Architecture($0)?.description }
            _ = try await pull(request, of: name, lookup)
        } catch var error as ServerError where policy == .missing {
            error.message =
                "image \(name) is not in the cluster, and the pull failed: "
                + "\(error.message); check the name, or import the image with `client image "
                + "import FILE NAME`"
            throw error
        }
    }

    /// Pulls an image, whether the cluster has it or not, with the user's stored credentials.
    package func pull(_ request: PullRequest) async throws -> ImageView {
        // Let the node report what is wrong with the reference.
        guard let name = ImageName(request.reference) else { return try await ask(request) }
        return try await pull(request, of: name, try await lookUp(name))
    }

    static func path(ofImage name: String, _ route: String = "") throws -> String {
        guard let whole = ImageName(name)?.storedText else {
            throw InvalidInput(
                "\(name.isEmpty ? "''" : name) is not a valid image name; use NAME or "
                    + "NAME:TAG, in lower case")
        }
        return path(APIPaths.images + route, [("name", whole)])
    }

    private func lookUp(_ name: ImageName) async throws -> ImageLookup {
        try await call(.GET, Self.path(ofImage: "\(name)", "/lookup"))
    }

    private func pull(
        _ wish: PullRequest, of name: ImageName, _ lookup: ImageLookup
    ) async throws -> ImageView {
        let registry = lookup.registry
        var request = wish
        request.credentials = wish.credentials ?? StoredCredentials().find(for: name, at: registry)
        Output.notice("pulling \(name) from \(registry)")
        let image = try await follow(request)
        Output.notice(image.notice)
        return image
    }

    private func ask(_ request: PullRequest) async throws -> ImageView {
        try await call(.POST, Self.pullPath, request, timeout: Self.imageWait)
    }

    private func follow(_ request: PullRequest) async throws -> ImageView {
        let body = try await stream(Self.pullPath, method: .POST, request, accept: APIPaths.frames)
        var progress = PullProgress()
        defer { progress.finish() }
        let image = try await readFrames(in: body) { (frames: [PullFrame]) -> ImageView? in
            for frame in frames {
                if let image = frame.image { return image }
                if let error = frame.error {
                    throw ServerError(status: 200, code: .init(error.code), message: error.message)
                }
                progress.show(frame)
            }
            return nil
        }
        if let image { return image }
        throw InvalidInput("the node at \(name) stopped during the pull; try again")
    }
}

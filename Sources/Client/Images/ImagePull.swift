import ArgumentParser
import AsyncHTTPClient
import ControlAPI
import Model
import NIOCore
import NIOHTTP1

/// When `client run` pulls its image.
enum PullPolicy: String, CaseIterable, ExpressibleByArgument {
    case never
    case missing
    case always
}

/// Has a node pull an image, with the user's stored credentials and with progress on standard error.
struct ImagePull {
    let connection: Connection

    private static let path = "\(APIPaths.images)/pull"

    /// Makes sure that the cluster has the image of a task, as far as the policy asks for it.
    func prepare(_ image: String, _ policy: PullPolicy) async throws {
        guard policy != .never, let name = ImageName(image) else { return }
        let lookup = try await lookUp(name)
        // A node that cannot look names up refuses the submission, and says how to pull.
        if policy == .missing, lookup == nil || lookup?.digest != nil { return }
        do {
            _ = try await pull(PullRequest(reference: image), of: name, lookup)
        } catch var error as ServerError where policy == .missing {
            error.message =
                "image \(name) is not in the cluster, and the pull failed: "
                + "\(error.message); check the name, or import the image with `client image "
                + "import FILE NAME`"
            throw error
        }
    }

    /// Pulls an image, whether the cluster has it or not.
    func pull(_ request: PullRequest) async throws -> ImageView {
        // The node says what is wrong with the reference.
        guard let name = ImageName(request.reference) else { return try await ask(request) }
        return try await pull(request, of: name, try await lookUp(name))
    }

    /// Asks the node about a name; `nil` when its version has no such route.
    private func lookUp(_ name: ImageName) async throws -> ImageLookup? {
        do {
            return try await connection.ask(
                .GET, "\(APIPaths.images)/lookup?name=\(try ImageCommand.escaped("\(name)"))",
                as: ImageLookup.self)
        } catch let error as ServerError where error.status == 404 {
            return nil
        }
    }

    private func pull(
        _ wish: PullRequest, of name: ImageName, _ lookup: ImageLookup?
    ) async throws -> ImageView {
        let registry = lookup?.registry ?? name.registry ?? ImageName.dockerHub
        var request = wish
        request.credentials = wish.credentials ?? StoredCredentials().find(for: name, at: registry)
        // Without a name an earlier version gives a pull by digest the tag `latest`.
        if name.digest != nil { request.name = wish.name ?? name.storedText }
        Output.error("client: pulling \(name) from \(registry)")
        let image = lookup == nil ? try await ask(request) : try await follow(request)
        if let notice = image.notice { Output.error("client: \(notice)") }
        return image
    }

    private func ask(_ request: PullRequest) async throws -> ImageView {
        try await connection.ask(
            .POST, ImagePull.path, request, as: ImageView.self, timeout: ImageCommand.timeMax)
    }

    private func follow(_ request: PullRequest) async throws -> ImageView {
        let body = try await connection.stream(
            ImagePull.path, method: .POST, request, accept: APIPaths.frames)
        var lines = FrameLines<PullFrame>()
        var progress = PullProgress()
        defer { progress.finish() }
        do {
            for try await chunk in body {
                for frame in try lines.take(chunk.readableBytesView) {
                    if let image = frame.image { return image }
                    if let error = frame.error {
                        throw ServerError(status: 200, code: error.code, message: error.message)
                    }
                    progress.show(frame)
                }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: connection.name, error)
        }
        throw InvalidInput("the node at \(connection.name) stopped during the pull; try again")
    }
}

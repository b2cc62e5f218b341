import Cluster
import ControlAPI
import FileTrees
import Foundation
import HTTPTypes
import Hummingbird
import Model

/// Folders and single files of a tree, for callers that do not read the tree format, such as browsers.
extension APIServer {
    static let browsingRoutes = [
        APIRoute(.get, APIPaths.trees + "/{id}/entries", .everyRole) { server, request, id in
            try await server.browse(id, request, server.folder)
        },
        APIRoute(.get, APIPaths.trees + "/{id}/file", .everyRole) { server, request, id in
            try await server.browse(id, request, server.file)
        },
    ]

    /// The valid numbers of entries in one reply.
    private static let entryCounts = 1...1_000

    private func browse(
        _ id: String, _ request: Request,
        _ answer: (TreePath, TreeBrowser, Parameters) async throws -> Response
    ) async throws -> Response {
        let tree = try APIServer.digest(inPath: id)
        guard try await mayUse(tree: tree) else { throw foreign(tree) }
        let parameters = request.formParameters
        do {
            let path = try TreePath(parameters.get("path") ?? "")
            let browser = try await TreeBrowser(root: tree) { try await blob($0, of: tree) }
            return try await answer(path, browser, parameters)
        } catch let error as FileTreeError {
            guard error.code == .damaged else { throw InvalidInput("path: \(error)") }
            throw Refusal(.storage, "could not read tree \(tree.short): \(error)")
        }
    }

    private func folder(
        _ path: TreePath, in tree: TreeBrowser, _ parameters: Parameters
    ) async throws -> Response {
        let limit = try parameters.number("limit", in: APIServer.entryCounts) ?? 200
        let after = try parameters.get("after").map(APIServer.name(inCursor:))
        var browser = tree
        if !path.isRoot { _ = try await entry(path, .folder, in: &browser) }
        let found = try await browser.entries(in: path, after: after, limit: limit + 1)
        let next = found.count > limit ? APIServer.cursor(after: found[limit - 1].path.name) : nil
        return try json(
            FolderView(entries: found.prefix(limit).map(FolderView.Entry.init), next: next))
    }

    /// Always an attachment of no particular type: a user's HTML must not run at this origin.
    private func file(_ path: TreePath, in tree: TreeBrowser, _: Parameters) async throws
        -> Response
    {
        var browser = tree
        let file = try await entry(path, .file, in: &browser)
        var response = blobBodies.response(
            sizeBytes: Int(file.sizeBytes), on: connection, from: browser
        ) { try await $0.nextContent() }
        let name = path.name.map { String(format: "%%%02X", $0) }.joined()
        response.headers[.contentDisposition] = "attachment; filename*=UTF-8''\(name)"
        return response
    }

    private func entry(
        _ path: TreePath, _ kind: TreeEntryKind, in browser: inout TreeBrowser
    ) async throws -> TreeEntry {
        guard !path.isRoot else { throw InvalidInput("path: give the path of a \(kind)") }
        guard let entry = try await browser.find(path) else {
            throw Refusal(.notFound, "there is no \(kind) \(path) among these files")
        }
        guard entry.kind == kind else {
            throw Refusal(.conflict, "\(path) is a \(entry.kind), not a \(kind)")
        }
        return entry
    }

    /// A cursor is a name in URL-safe Base64, since a name need not be valid UTF-8.
    private static func cursor(after name: [UInt8]) -> String {
        Data(name).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
    }

    private static func name(inCursor text: String) throws -> [UInt8] {
        let data = Data(base64Encoded: text.replacing("-", with: "+").replacing("_", with: "/"))
        guard let data, !data.isEmpty else {
            throw InvalidInput("after: expected the value of next in an earlier reply, got \(text)")
        }
        return Array(data)
    }
}

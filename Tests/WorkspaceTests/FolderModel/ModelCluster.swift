import ControlAPI
import FileTrees
import Model
import Synchronization
import TreeFixtures

@testable import ClientFixtures
@testable import Workspace

/// The content of one file; every write makes a text and a time that no other has.
struct ModelFile: Equatable {
    var text: String
    var nanoseconds: Int64
    var mode: UInt32 = 0o644
}

/// A task in the model, whose files have their paths in the tree.
struct ModelRun {
    /// Whether and how the results show that the task has changed Git's `HEAD`.
    enum Git { case untouched, inOutputs, inMarks }

    var view: TaskView
    /// The number of the user's step that first submitted it.
    var submitted: Int
    var inputs: [String: ModelFile]
    /// What it has written; a sweep has one element for each member.
    var outputs: [[String: ModelFile]] = []
    /// Whether its results include the unchanged files of the home, as with `--download`.
    var returnsHome = false
    /// The runs that it continues: parents, retried tasks and earlier runs of its schedule.
    var ancestors: Set<String> = []
    var deleted: Set<String> = []
    var git = Git.untouched
    /// The number of the step that submitted its oldest parent.
    var parentSubmitted = Int.max
    /// The uploaded texts that a parent's files have hidden from it.
    var hidden: Set<String> = []

    /// What its trees have in `.git`.
    var gitFiles: [String: ModelFile] {
        git == .inOutputs ? [".git/HEAD": ModelFile(text: "old", nanoseconds: 1)] : [:]
    }
    var id: String { view.id }
    var name: String { view.name ?? "" }
}

/// Serves the model's tasks and their files as a node would.
final class ModelCluster: Sendable {
    let blobs = MemoryBlobs()
    let tasks = Mutex<[String: TaskView]>([:])

    /// Snapshots the outputs of each running task.
    let outputs = Mutex<[String: @Sendable () throws -> TreeView]>([:])

    func tree(of files: [String: ModelFile]) throws -> TreeView? {
        var listing = FileListing()
        for (name, file) in files {
            let path = try TreePath(name)
            try listing.add(Array(file.text.utf8), at: path, into: blobs)
            listing.items[path]?.entry.modifiedNanoseconds = file.nanoseconds
            listing.items[path]?.entry.mode = file.mode
        }
        return files.isEmpty ? nil : TreeView(try listing.write(into: blobs))
    }

    /// The results of a run that has ended.
    func parts(of run: ModelRun) throws -> [ResultPart] {
        try run.outputs.enumerated().map { member, files in
            let unchanged = run.inputs.filter {
                run.returnsHome && $0.key.isInHome && files[$0.key] == nil
            }
            var marks = OutputMarks()
            marks.unchanged = Set(try unchanged.keys.map(TreePath.init))
            marks.deleted = Set(try run.deleted.map(TreePath.init))
            marks.isOfSequence = run.view.spec?.sequence == true
            if run.git == .inMarks { marks.git = [try TreePath(".git/HEAD")] }
            let others = unchanged.merging(run.gitFiles) { own, _ in own }
            return ResultPart(
                writer: run.view.array == nil ? .task : .chunk(member, indices: "\(member)"),
                files: try tree(of: files.merging(others) { own, _ in own }),
                marks: marks.isEmpty ? nil : TreeView(try marks.write(into: blobs)),
                attempt: run.view.attempt, hasExited: true)
        }
    }

    func answer(_ request: FakeNode.Request) throws -> FakeNode.Answer {
        if request.path == APIPaths.readBlobs {
            let found = (TreeBlob.list(in: request.bytes) ?? []).map {
                ($0.digest, blobs[$0.digest] ?? [])
            }
            return .bytes(found.flatMap { BlobBatch.header(of: $0) + $0.1 })
        }
        if let digest = BlobDigest(String(request.path.dropFirst("/v1/blobs/".count).prefix(71))) {
            return .bytes(try blobs.blob(digest))
        }
        if request.path.hasSuffix("/fetched") { return .whole(200, "{}") }
        let id = String(request.path.dropFirst("/v1/tasks/".count).prefix(36))
        guard let task = tasks.withLock({ $0[id] }) else {
            return .whole(200, try FakeNode.text(AccessView(role: .user, name: "me")))
        }
        if request.path.hasSuffix("/snapshot") {
            return .whole(
                200, try FakeNode.text(outputs.withLock { $0[id] }?() ?? task.spec?.files?.inputs))
        }
        return .whole(200, try FakeNode.text(task))
    }
}

extension String {
    /// Whether this path in a tree stands for one in the home.
    var isInHome: Bool { hasPrefix(TaskFiles.homeFolder) }
}

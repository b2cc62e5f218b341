import ControlAPI
import Foundation
import Glibc
import Model
import Synchronization
import Testing

@testable import APIClient
@testable import FileTrees
@testable import Workspace

/// One random day with a task of `--sync`: edits on both sides, lost connections and new attempts.
///
/// The task is a real folder with the real receiver. A write makes a new text, or repeats one of the user's.
final class SyncDay {
    private final class Transcript: Sendable { let lines = Mutex<[String]>([]) }
    private struct Cut: Error {}

    private static let names = ["train.py", "conf", "d/lib.py", "d/e/out"]
    private static let stepCount = 24

    private let disks: ModelDisks
    private let cluster: ModelCluster
    private let connection: Connection
    private let mutation: MergeRule?
    private let transcript = Transcript()
    private var random: SeededGenerator
    private var view = TaskView(id: TaskID.new(), state: .running, command: ["dev"], submitted: "")
    private var (inputs, checkpoint) = ([String: ModelFile](), [String: ModelFile]())
    /// The texts that the user has had at each path, and those that the user has written there.
    private var (seen, typed) = (Set<String>(), [String: [String]]())
    /// The paths that a line has named since both sides last agreed.
    private var named: Set<String> = []
    /// What the user had at the end of the last `exec`, or has got from the task since.
    private var sent: [String: String] = [:]
    /// The texts that the task has had at each path.
    private var delivered: Set<[String]> = []
    /// The task's files that an `exec` has left here too, at each path.
    private var returned: [String: [ModelFile]] = [:]
    /// The texts that the task itself has written at each path.
    private var written: Set<[String]> = []
    private var writeCount = 0

    init(seed: UInt64, mutation: MergeRule?, _ cluster: ModelCluster, _ connection: Connection)
        throws
    {
        (disks, random) = (try ModelDisks(.oneDisk), SeededGenerator(seed: seed))
        (self.cluster, self.connection, self.mutation) = (cluster, connection, mutation)
    }

    /// What the user and the task have done, and what the client has said.
    var story: String { transcript.lines.withLock { $0.joined(separator: "\n") } }

    private var home: String { disks.project }
    private var work: String { "\(disks.home)/work" }

    func play() async throws {
        try await command { try submit() }
        for _ in 0..<Self.stepCount { try await command { try await act() } }
        try await command { try await exec(isCut: false) }
        try await command { try edit(Self.names[Int(random.next() % 4)]) }
        try await command { try await watching { try await end() } }
    }

    /// Lets `exec` fetch a result, and ends the task with only an older checkpoint; returns what the user has then.
    func loseNodeAfterResult() async throws -> String? {
        let name = Self.names[3]
        try await command { try submit() }
        try await command { try write("older", name, in: work) }
        let tree = try Self.outputs(in: work, beside: inputs, cluster)
        try await command { try write("newer", name, in: work) }
        try await command { try await sync(isCut: false).fetch() }
        view.state = .canceled
        publish()
        var part = ResultPart(writer: .task, files: tree, attempt: view.attempt)
        (part.isCheckpoint, part.standsIn) = (true, true)
        try await command { try await merge(part) }
        return Files.text("\(home)/\(name)")
    }

    /// Runs one step as a new client process would, at a later time than the last.
    private func command(_ body: () async throws -> Void) async throws {
        var user = LocalUser(
            variables: [
                "HOME": disks.home, "XDG_CACHE_HOME": disks.cache, "XDG_STATE_HOME": disks.state,
            ],
            folder: home, mutation: mutation)
        user.say = { [transcript] line in transcript.lines.withLock { $0.append("    \(line)") } }
        try await LocalUser.$current.withValue(user, operation: body)
        FileClock.waitUntilPassed(FileClock.preciseNow + 1_000_000)
    }

    private func act() async throws {
        let name = Self.names[Int(random.next() % 4)]
        switch random.next() % 20 {
        case 0...3: try edit(name)
        case 4: try edit(name, to: typed[name]?.dropLast().last)
        case 5: remove(name, in: home)
        case 6...8: try write(newText(by: "task"), name, in: work)
        case 9: try typed[name]?.dropLast().last.map { try write($0, name, in: work) }
        case 10: remove(name, in: work)
        case 11: checkpoint = files(in: work)
        case 12: try move()
        case 13...14: try await exec(isCut: true)
        case 15: try await copyLate(editing: name)
        default: try await exec(isCut: false)
        }
    }

    // MARK: The user and the task

    private func submit() throws {
        try Files.write([], to: "\(home)/magpie.toml")
        for name in Self.names.prefix(3) { try edit(name) }
        FileClock.waitUntilPassed(FileClock.preciseNow + 1_000_000)
        var spec = SpecView(command: ["dev"])
        (spec.sync, spec.localPaths, spec.delete) = (true, [home], happens(2) ? true : nil)
        (view.id, view.spec, view.attempt) = (TaskID.new(), spec, 0)
        try SyncRecords.begin(
            view.id, of: SyncedFolder(PackSource(path: home), at: home, without: []))
        (inputs, checkpoint) = (files(in: home), files(in: home))
        sent = inputs.mapValues(\.text)
        try move()
    }

    private func edit(_ name: String, to earlier: String? = nil) throws {
        let text = earlier ?? newText(by: "user")
        typed[name, default: []].append(text)
        seen.insert(text)
        try write(text, name, in: home)
    }

    /// Starts an attempt from the last checkpoint.
    private func move() throws {
        view.attempt += 1
        tell("attempt \(view.attempt) begins with \(checkpoint.mapValues(\.text))")
        Files.remove(work)
        try Files.makeDirectory(work)
        for (name, file) in checkpoint {
            try put(file.text, at: "\(work)/\(name)")
            utimensat(AT_FDCWD, "\(work)/\(name)", FileClock.times(modified: file.nanoseconds), 0)
        }
        publish()
    }

    private func publish() {
        cluster.tasks.withLock { [view] in $0[view.id] = view }
        cluster.outputs.withLock { [cluster, work, inputs, view] in
            $0[view.id] = { try Self.outputs(in: work, beside: inputs, cluster) }
        }
    }

    /// The task's changes as a node would pack them, with marks for the inputs that it has deleted.
    private static func outputs(
        in work: String, beside inputs: [String: ModelFile], _ cluster: ModelCluster
    ) throws -> TreeView {
        let now = files(in: work)
        var changed = now.filter { inputs[$0.key] != $0.value }
        for name in inputs.keys where now[name] == nil {
            changed[".magpie/deleted/\(name)"] = ModelFile(text: "", nanoseconds: 0)
        }
        return try cluster.tree(of: changed)
            ?? TreeView(try FileListing().write(into: cluster.blobs))
    }

    // MARK: The client

    private func sync(isCut: Bool) throws -> EditSync {
        let edits = try #require(EditSync(of: view.id, connection))
        let limit = isCut ? Int(random.next() % 300) : .max
        edits.transport = { [work] input in
            let receiver = EditReceiver(into: work)
            var (bytes, replies) = (input(), [UInt8]())
            while !bytes.isEmpty {
                replies += try receiver.take(Array(bytes.prefix(limit)))
                if isCut { throw Cut() }
                bytes = input()
            }
            return replies
        }
        return edits
    }

    private func exec(isCut: Bool) async throws {
        tell(isCut ? "exec, and lose the connection" : "exec")
        let edits = try sync(isCut: isCut)
        guard !isCut else { return try await watching { try? await edits.send() } }
        let fetched = files(in: work).filter { name, file in
            returned[name]?.contains(file) == true && !isNamed(name)
        }
        try await watching { try await edits.send() }
        let (here, there) = (files(in: home), files(in: work))
        for name in fetched.keys {
            try require(
                here[name]?.text == there[name]?.text,
                "the task has kept a version of \(name) that the user has had")
        }
        for (name, file) in here where there[name]?.text != file.text && !isNamed(name) {
            // The task may have changed what the user has not.
            try require(
                sent[name] == file.text || delivered.contains([name, file.text]),
                "the task has not got the edit of \(name)")
        }
        // The command may write again what the user has once sent, as a build or `git restore` does.
        let target = Self.names[Int(random.next() % 4)]
        let repeated = happens(3) && !isNamed(target) ? typed[target]?.suffix(2).first : nil
        if let repeated {
            FileClock.waitUntilPassed(FileClock.preciseNow + 1_000_000)
            try write(repeated, target, in: work)
        }
        try await watching { try await edits.fetch() }
        try require(
            repeated == nil || files(in: work)[target]?.text == repeated,
            "the command's \(target) was taken back")
        for name in Self.names {
            let isAlike = files(in: home)[name]?.text == files(in: work)[name]?.text
            try require(isAlike || isNamed(name), "the sides differ at \(name) without a word")
            if isAlike { named.remove(name) }
            if let file = files(in: work)[name], file == files(in: home)[name] {
                returned[name, default: []].append(file)
            }
            sent[name] = files(in: home)[name]?.text
        }
    }

    /// Plays a `client cp` whose snapshot is overtaken by an edit and its sending.
    private func copyLate(editing name: String) async throws {
        let (tree, attempt) = (try Self.outputs(in: work, beside: inputs, cluster), view.attempt)
        try edit(name)
        tell("send, while an older snapshot is on its way")
        try await watching { try await sync(isCut: false).send() }
        try await watching {
            try await merge(ResultPart(writer: .task, files: tree, attempt: attempt))
        }
        for (name, file) in files(in: home)
        where file.text == files(in: work)[name]?.text || file.text.contains("task") {
            sent[name] = file.text
        }
    }

    private func end() async throws {
        tell("the task ends")
        view.state = .complete
        publish()
        let tree = try Self.outputs(in: work, beside: inputs, cluster)
        try await merge(
            ResultPart(writer: .task, files: tree, attempt: view.attempt, hasExited: true))
        let all = Self.texts(below: home)
        for (name, file) in files(in: work) where !seen.contains(file.text) {
            try require(all.contains(file.text), "the task's \(name) has not come")
        }
    }

    private func merge(_ part: ResultPart) async throws {
        let download = Download(
            of: view, in: DownloadSession(.init(path: home), of: view), BlobAPI(connection))
        try await download.finishing { try await download.merge([part]) }
    }

    /// Checks that the client's work loses no version on either side, and brings back no edit of the user's.
    private func watching(_ body: () async throws -> Void) async throws {
        let (here, there, lineCount) = (
            files(in: home), files(in: work), transcript.lines.withLock(\.count)
        )
        try await body()
        let lines = transcript.lines.withLock { $0[lineCount...].joined() }
        named.formUnion(Self.names.filter { lines.contains($0) || lines.contains(" more") })
        let (now, reachable) = (files(in: home), Self.texts(below: home))
        seen.formUnion(reachable)
        for (name, file) in here where now[name]?.text != file.text {
            let hadIt =
                there[name]?.text == file.text || sent[name] == file.text
                || delivered.contains([name, file.text])
            try require(hadIt, "the user's \(name) was replaced, though the task has never had it")
            try require(
                file.text.contains("task")
                    || (reachable + Self.texts(below: disks.state)).contains(file.text),
                "the user's \(name) is lost")
            try require(
                now[name].map { !$0.text.contains("user") } ?? true
                    || !isLatestSent(file.text, name), "an older edit has replaced \(name)")
        }
        for name in Self.names {
            guard let copy = Files.text("\(home)/\(name).task") else { continue }
            try require(
                written.contains([name, copy]), "an edit of \(name) has come back as a conflict")
        }
        for (name, file) in there where files(in: work)[name]?.text != file.text {
            try require(seen.contains(file.text), "the task's \(name) is lost")
        }
        for (name, file) in files(in: work) { delivered.insert([name, file.text]) }
    }

    /// Whether a text is an edit that has gone to the task by sync, and that the task has not changed since.
    private func isLatestSent(_ text: String, _ name: String) -> Bool {
        text.contains("user") && files(in: work)[name]?.text == text
    }

    private func isNamed(_ name: String) -> Bool { named.contains(name) }

    // MARK: Files

    private func newText(by author: String) -> String {
        writeCount += 1
        return "<\(author) \(writeCount)>"
    }

    private func write(_ text: String, _ name: String, in top: String) throws {
        tell("\(top == home ? "the user" : "the task") writes \(name): \(text)")
        if top == work { written.insert([name, text]) }
        try put(text, at: "\(top)/\(name)")
    }

    private func put(_ text: String, at path: String) throws {
        try Files.makeDirectory(Files.path(Files.components(path).dropLast()))
        try Data(text.utf8).write(to: URL(filePath: path))
    }

    private func remove(_ name: String, in top: String) {
        tell("\(top == home ? "the user" : "the task") deletes \(name)")
        unlink("\(top)/\(name)")
    }

    private func files(in top: String) -> [String: ModelFile] { Self.files(in: top) }

    private static func files(in top: String) -> [String: ModelFile] {
        names.reduce(into: [:]) { files, name in
            guard let status = Files.status("\(top)/\(name)"),
                let text = Files.text("\(top)/\(name)")
            else { return }
            files[name] = ModelFile(text: text, nanoseconds: status.modifiedNanoseconds)
        }
    }

    private static func texts(below top: String) -> [String] {
        var walk = TreeWalk(Array(top.utf8))
        var texts: [String] = []
        while let (last, status) = walk.next() {
            let path = "\(top)/\(String(decoding: walk.path(of: last), as: UTF8.self))"
            if status.isFile, status.st_size < 20, let text = Files.text(path) {
                texts.append(text)
            }
        }
        return texts
    }

    private func happens(_ oneIn: UInt64) -> Bool { random.next() % oneIn == 0 }

    private func tell(_ line: String) { transcript.lines.withLock { $0.append(line) } }

    private func require(_ condition: Bool, _ text: @autoclosure () -> String) throws {
        guard condition else { throw FolderChecker.Violation(text: text()) }
    }
}

import Console
import ControlAPI
import Foundation
import Glibc
import Model
import Synchronization
import Testing

@testable import APIClient
@testable import FileTrees
@testable import Workspace

/// One random sequence of what a user does in a project, played with the client's own code.
final class UserDay {
    private final class Transcript: Sendable { let lines = Mutex<[String]>([]) }

    private static let names =
        ["log", "model", "d/table"] + ["one", "two"].map { "\(TaskFiles.homeFolder)/r/\($0)" }
    private static let stepCount = 14

    private let disks: ModelDisks
    private let cluster: ModelCluster
    private let api: BlobAPI
    private let mutation: MergeRule?
    private let transcript = Transcript()
    private var random: SeededGenerator
    private var checker: FolderChecker
    private var runs: [ModelRun] = []
    /// The runs that have not been fetched, and so may still be followed.
    private var running: Set<String> = []
    private var schedule: ModelRun?
    private var writeCount: Int64 = 0
    /// How many lines of the transcript the checker has seen.
    private var heardCount = 0

    init(
        seed: UInt64, on disks: ModelDisks, mutation: MergeRule?, _ cluster: ModelCluster,
        _ connection: Connection
    )
        throws
    {
        (self.cluster, self.mutation, api) = (cluster, mutation, BlobAPI(connection))
        (self.disks, random, checker) = (disks, SeededGenerator(seed: seed), FolderChecker(disks))
        try Files.makeDirectory(homePath.real)
        try Files.write([], to: "\(project)/magpie.toml")
    }

    /// What the user has done, and what the client has said.
    var story: String { transcript.lines.withLock { $0.joined(separator: "\n") } }

    private var project: String { disks.project }
    private var homePath: HomePath { HomePath(name: "r", real: "\(disks.home)/r") }

    func play() async throws {
        try await command { for _ in 0..<3 { try edit() } }
        for _ in 0..<Self.stepCount { try await command { try await act() } }
        // What `undo` only claims to reach is lost once no journal is left.
        while checker.lastDownload() != nil { try await command { try undo(nil) } }
    }

    /// Runs one step as a new client process would, at a later time than the last.
    private func command(_ body: () async throws -> Void) async throws {
        checker.step += 1
        var user = LocalUser(
            variables: [
                "HOME": disks.home, "XDG_CACHE_HOME": disks.cache,
                "XDG_STATE_HOME": disks.state,
            ],
            folder: project, mutation: mutation)
        user.say = { [transcript] line in transcript.lines.withLock { $0.append("    \(line)") } }
        try await LocalUser.$current.withValue(user, operation: body)
        let end = Int64(Date().timeIntervalSince1970 * 1e9) + 1_000_000
        while FileClock.now <= end { usleep(1_000) }
    }

    private func look() throws {
        let lines = transcript.lines.withLock { $0 }
        defer { heardCount = lines.count }
        try checker.look(hearing: lines.dropFirst(heardCount).filter { $0.hasPrefix(" ") })
    }

    private func act() async throws {
        guard let run = pick(runs.suffix(4)) else { return try add(try submit()) }
        switch random.next() % 24 {
        case 0...2: try edit()
        case 3...4: try add(try submit())
        case 5: try add(try submit(), memberCount: 2)
        case 6: try retry(run)
        case 7...8: try await addStep(after: run)
        case 9...10: try await runSchedule()
        case 11...13 where running.contains(run.id): try await follow(run)
        case 14...15: try undo(happens(3) ? run : nil)
        case 16 where happens(2):
            tell("delete the cache")
            Files.remove(disks.cache)
            checker.cacheLoss = checker.step
        case 16: try forget()
        case 17:
            try add(try submit())
            try await fetchLatest()
        default: try await fetch(run)
        }
    }

    // MARK: At home

    private func edit() throws {
        let name = Self.names[Int(random.next() % 5)]
        let path = checker.localPath(of: name)
        var file = newFile(after: checker.now.files[name], appends: happens(3))
        if happens(5) { file.mode = 0o444 }
        checker.giveUp(name)
        let deletes = happens(5)
        tell(deletes ? "delete \(name)" : "edit \(name): \(file.text)")
        if deletes || happens(2) { unlink(path) }
        if !deletes {
            try Files.makeDirectory(Files.path(Files.components(path).dropLast()))
            chmod(path, 0o644)
            try Data(file.text.utf8).write(to: URL(filePath: path))
            chmod(path, file.mode)
        }
        try look()
    }

    private func undo(_ run: ModelRun?) throws {
        guard let journal = checker.lastDownload(of: run?.id) else { return }
        tell("undo \(run?.name ?? "")")
        try DownloadUndo(of: run?.name, isDryRun: false).lines.forEach(LocalUser.current.say)
        try look()
        try checker.checkUndo(of: journal)
        try checker.require(checker.lastDownload(of: run?.id) != journal, "undo has failed")
    }

    private func forget() throws {
        tell("undo --forget")
        let kept = try KeptDownloads(of: nil, takesAll: false)
        try checker.checkListing(kept.listing)
        kept.forget(isDryRun: false).forEach(LocalUser.current.say)
        try checker.checkForgetting()
    }

    // MARK: Submissions

    private func submit() throws -> ModelRun {
        var view = TaskView(id: TaskID.new(), state: .complete, command: ["job"], submitted: "")
        let sources = [
            PackSource(path: project),
            PackSource(path: homePath.real, destination: homePath.place ?? .root),
        ]
        let records = try #require(UploadCacheFolder())
        var (options, spec) = (PackOptions(), SpecView(command: ["job"]))
        options.cache = records.cache(for: sources)
        spec.files = FilesView(
            inputs: TreeView(
                try TreePacker.pack(sources, into: cluster.blobs, options: options).tree))
        records.record(records.cache(for: sources), for: view.id)
        HomeRecord(paths: [homePath], home: disks.home).save(for: view.id)
        (spec.localPaths, spec.localHome, spec.homePaths, spec.atHome) = (
            [project], disks.home, ["r"], true
        )
        spec.delete = true
        (view.spec, view.submitter) = (spec, "me")
        return ModelRun(
            view: view, submitted: checker.step,
            inputs: checker.now.files.filter { Self.names.contains($0.key) })
    }

    /// Lets the cluster run a task.
    private func add(_ submitted: ModelRun, memberCount: Int = 1) throws {
        var run = submitted
        (run.view.name, run.view.attempt, run.returnsHome) = (
            "run\(runs.count)", happens(3) ? 2 : 1, happens(3)
        )
        if run.view.spec?.dependencies != nil { run.returnsHome = false }
        run.view.array =
            memberCount == 1
            ? nil : ArrayProgressView(members: memberCount, chunks: memberCount, counts: [:])
        run.outputs = (0..<memberCount).map { [run] _ in
            write(
                over: run.inputs, as: .init(run: run.id, attempt: run.view.attempt),
                mostlyAppends: run.view.schedule != nil)
        }
        run.git = !happens(5) ? .untouched : happens(2) ? .inOutputs : .inMarks
        run.deleted =
            memberCount == 1 && run.outputs[0]["log"] == nil && run.inputs["log"] != nil
                && happens(4) ? ["log"] : []
        let part = try cluster.parts(of: run)[0]
        run.view.outputs = OutputsView(files: part.files)
        run.view.outputs?.marks = part.marks
        cluster.tasks.withLock { [view = run.view] in $0[view.id] = view }
        runs.append(run)
        running.insert(run.id)
        tell(
            "submit \(run.name), which writes \(run.outputs.map { $0.mapValues(\.text) }), deletes \(run.deleted), and leaves Git \(run.git)"
        )
    }

    private func retry(_ first: ModelRun) throws {
        tell("retry \(first.name)")
        var run = first
        (run.view.id, run.view.schedule) = (TaskID.new(), nil)
        run.ancestors = (first.view.schedule == nil ? first.ancestors : []).union([first.id])
        RetryRecords().add(run.id, of: first.view)
        try add(run, memberCount: first.outputs.count)
    }

    private func runSchedule() async throws {
        tell("the schedule runs")
        var run = try schedule ?? submit()
        schedule = run
        (run.view.schedule, run.view.id) = (run.id, TaskID.new())
        run.view.submitted = "2027-01-01T10:\(10 + checker.step):00.000Z"
        schedule?.ancestors.insert(run.id)
        try add(run)
        if happens(2) { try await fetchLatest() }
    }

    /// Submits a step, and checks that it sees each file of its parent, or that the client names it.
    private func addStep(after parent: ModelRun) async throws {
        guard parent.view.array == nil else { return }
        tell("add a step after \(parent.name)")
        var (run, files) = (try submit(), FileOptions())
        let (spec, found) = (
            try #require(run.view.spec), try #require(try Project.find(from: project))
        )
        files.here = true
        let (plan, given) = (
            try UploadPlan(files, for: spec, in: project), [DependencyView(task: parent.id)]
        )
        var steps = Steps(in: found, beside: plan, api)
        let dependencies: [DependencyView]
        do {
            dependencies = try await steps.expand(given)
        } catch let refusal as ClientFailure where refusal.message.contains("later edit") {
            // A Slurm job is only told.
            steps = Steps(in: found, beside: plan, isJob: true, api)
            dependencies = try await steps.expand(given)
        }
        steps.notices.forEach(LocalUser.current.say)
        for dependency in dependencies {
            guard let top = try dependency.upload.map({ try TreePath($0) }),
                let step = runs.first(where: { $0.id == dependency.task })
            else { continue }
            for (name, file) in step.outputs[0] where top.contains(try TreePath(name)) {
                if top.isRoot, let own = checker.now.files[name],
                    own.text != step.inputs[name]?.text, checker.authors[own.text] == nil,
                    step.view.spec?.dependencies == nil, step.ancestors.isEmpty,
                    step.view.schedule == nil
                {
                    run.hidden.insert(own.text)
                }
                run.inputs[name] = file
            }
            guard top.isRoot else { continue }
            run.ancestors.insert(step.id)
            run.parentSubmitted = min(run.parentSubmitted, step.submitted)
        }
        for (name, file) in parent.outputs[0] where run.inputs[name]?.text != file.text {
            let shown = try TreePath(name).shownFromHome
            try checker.require(
                steps.notices.contains { $0.contains(shown) }, "the step lacks its parent's \(name)"
            )
        }
        run.view.spec?.dependencies = dependencies
        try add(run)
        if happens(2) { try await fetchLatest() }
    }

    // MARK: Downloads

    private func plan(for run: ModelRun) -> DownloadPlan {
        DownloadPlan(
            path: project, home: HomeTargets(HomeRecord(paths: [homePath], home: disks.home)),
            force: happens(8),
            compared: .init(copying: run.view, to: project))
    }

    private func fetchLatest() async throws {
        try await command {}
        try await fetch(runs[runs.count - 1])
    }

    /// Plays rounds of `--follow`, perhaps of two attempts; then the follower finishes, or is killed.
    private func follow(_ run: ModelRun) async throws {
        var live = run
        live.view.state = .running
        let session = DownloadSession(
            plan(for: run), of: live.view, rounds: FollowedFiles(), resumes: true)
        let download = Download(of: live.view, in: session, api)
        var files = run.inputs
        for attempt in [1, run.view.attempt].prefix(happens(2) ? 1 : 2) {
            var part = try cluster.parts(of: run)[0]
            files = write(over: files, as: .init(run: run.id, attempt: attempt, isInterim: true))
            tell("follow attempt \(attempt) of \(run.name): \(files.mapValues(\.text))")
            (part.files, part.marks, part.attempt, live.view.attempt) = (
                try cluster.tree(of: files.merging(run.gitFiles) { $1 }), nil, attempt, attempt
            )
            try await download.mergeRound([part])
            try look()
            try checker.checkDownload(of: live, isForced: session.plan.force)
            checker.step += 1
        }
        if happens(3) { try await fetch(run, in: session) }
    }

    private func fetch(_ run: ModelRun, in following: DownloadSession? = nil) async throws {
        var place = following?.plan ?? plan(for: run)
        if following == nil, run.view.array != nil, happens(2) {
            place = .init(
                path: "\(project)/runs", isApart: true,
                home: HomeTargets(paths: [], staysInside: true), force: place.force)
        }
        tell(
            "fetch \(run.name)" + (place.force ? " by force" : "") + (place.isApart ? " apart" : "")
        )
        let session = following ?? DownloadSession(place, of: run.view, resumes: true)
        let download = Download(of: run.view, in: session, api)
        try await download.finishing { try await download.merge(try cluster.parts(of: run)) }
        try download.compare()
        running.remove(run.id)
        try look()
        try checker.checkDownload(of: run, isForced: place.force)
        let later = runs.filter { $0.view.spec?.wholeParents.contains(run.id) == true }.map(\.id)
        try checker.checkResults(of: run, isApart: place.isApart, descendants: Set(later))
        checker.noteDeletions(of: run)
    }

    // MARK: Chance

    /// What a program writes: new texts, and rows that it appends.
    private func write(
        over files: [String: ModelFile], as author: FolderChecker.Author,
        mostlyAppends: Bool = false
    ) -> [String:
        ModelFile]
    {
        var written: [String: ModelFile] = [:]
        for name in Self.names where happens(2) {
            let file = newFile(after: files[name], appends: happens(3) != mostlyAppends)
            (written[name], checker.authors[file.text]) = (file, author)
        }
        return written
    }

    private func newFile(after old: ModelFile?, appends: Bool) -> ModelFile {
        writeCount += 1
        return ModelFile(
            text: (appends ? old?.text ?? "" : "") + "<\(writeCount)>",
            nanoseconds: 1_700_000_000_000_000_000 + writeCount * 1_000_000_001)
    }

    private func happens(_ oneIn: UInt64) -> Bool { random.next() % oneIn == 0 }

    private func pick<Value>(_ values: [Value]) -> Value? {
        values.isEmpty ? nil : values[Int(random.next() % UInt64(values.count))]
    }

    private func tell(_ line: String) { transcript.lines.withLock { $0.append(line) } }
}

import ControlAPI
import Foundation
import Glibc
import Model
import Synchronization
import Testing

@testable import APIClient
@testable import FileTrees
@testable import Workspace

/// One random day of jobs, sweeps and a schedule that append rows, and write in the home and outside it.
///
/// The expected rows are counted from what the programs have appended, with none of the client's rules.
final class ResultsDay {
    private final class Transcript: Sendable { let lines = Mutex<[String]>([]) }

    private struct Run {
        var model: ModelRun
        /// What each member has appended to the table.
        var rows: [String]
        /// The runs of its schedule that it has continued.
        var earlier: [Run] = []

        var isSequence: Bool { model.view.spec?.sequence == true }
        var sent: String { model.inputs[ResultsDay.table]?.text ?? "" }
        /// The table that its first member began with.
        var start: String { sent + earlier.flatMap(\.rows).joined() }
    }

    private static let stepCount = 14
    private static let table = "d/all.csv"
    private static let home = TaskFiles.homeFolder
    private static let (model, settings, shell) = (
        "\(home)/runs/model", "\(home)/.tool/settings", "\(home)/.bashrc"
    )

    private let disks: ModelDisks
    private let cluster: ModelCluster
    private let api: BlobAPI
    private let mutation: MergeRule?
    private let transcript = Transcript()
    private var random: SeededGenerator
    private var runs: [Run] = []
    private var schedule: ModelRun?
    /// The runs whose rows the table must have.
    private var fetched: Set<String> = []
    /// The runs that were seen to end, and so cannot be followed again.
    private var ended: Set<String> = []
    /// The latest download, if `undo` would take it back, with the runs that the table had before.
    private var undoable: Set<String>?
    private var writeCount: Int64 = 0

    init(seed: UInt64, mutation: MergeRule?, _ cluster: ModelCluster, _ connection: Connection)
        throws
    {
        (disks, random) = (try ModelDisks(.oneDisk), SeededGenerator(seed: seed))
        (self.cluster, self.mutation, api) = (cluster, mutation, BlobAPI(connection))
    }

    /// What the user has done, and what the client has said.
    var story: String { transcript.lines.withLock { $0.joined(separator: "\n") } }

    private var project: String { disks.project }
    private var scratch: String { "\(disks.cache)-scratch/run" }
    private var rows: String {
        String(decoding: Files.read("\(project)/\(Self.table)") ?? [], as: UTF8.self)
    }
    private var named: String { "\(TaskFiles.outsideFolder)\(scratch)/out" }
    private var stray: String { "\(TaskFiles.outsideFolder)\(disks.cache)-other/out" }

    func play() async throws {
        try await command {
            try Files.makeDirectory("\(project)/d")
            try Files.write([], to: "\(project)/magpie.toml")
            try Files.write(text: "n,loss\n", to: "\(project)/\(Self.table)")
            chmod("\(project)/\(Self.table)", file("").mode)
        }
        for _ in 0..<Self.stepCount { try await command { try await act() } }
    }

    /// Runs one step as a new client process would, at a later time than the last.
    private func command(_ body: () async throws -> Void) async throws {
        var user = LocalUser(
            variables: [
                "HOME": disks.home, "XDG_CACHE_HOME": disks.cache, "XDG_STATE_HOME": disks.state,
            ],
            folder: project, mutation: mutation)
        user.say = { [transcript] line in transcript.lines.withLock { $0.append("    \(line)") } }
        try await LocalUser.$current.withValue(user, operation: body)
        FileClock.waitUntilPassed(FileClock.preciseNow + 1_000_000)
    }

    private func act() async throws {
        guard !runs.isEmpty else { return try add(try submit()) }
        let run = runs[runs.count - 1 - Int(random.next() % UInt64(min(runs.count, 3)))]
        switch random.next() % 12 {
        case 0...1: try add(try submit())
        case 2...3: try add(try submit(isSequence: happens(4)), memberCount: 3)
        case 4: try runSchedule()
        case 5...6: try undo()
        case 7: try await fetch(run, follows: !ended.contains(run.model.id))
        default: try await fetch(run, follows: false)
        }
    }

    private func submit(isSequence: Bool = false) throws -> ModelRun {
        var view = TaskView(id: TaskID.new(), state: .complete, command: ["job"], submitted: "")
        let (sources, records) = ([PackSource(path: project)], try #require(UploadCacheFolder()))
        var (options, spec) = (PackOptions(), SpecView(command: ["job"]))
        options.cache = records.cache(for: sources)
        let tree = try TreePacker.pack(sources, into: cluster.blobs, options: options).tree
        records.record(records.cache(for: sources), for: view.id)
        HomeRecord(paths: [HomePath(name: scratch, real: scratch)], home: disks.home).save(
            for: view.id)
        spec.files = FilesView(inputs: TreeView(tree))
        (spec.localPaths, spec.localHome, spec.atHome) = ([project], disks.home, true)
        spec.sequence = isSequence ? true : nil
        (view.spec, view.submitter, view.attempt) = (spec, "me", 1)
        return ModelRun(
            view: view, submitted: 0, inputs: [Self.table: ModelFile(text: rows, nanoseconds: 1)])
    }

    private func runSchedule() throws {
        var run = try schedule ?? submit(isSequence: happens(2))
        schedule = run
        (run.view.schedule, run.view.id) = (run.id, TaskID.new())
        run.view.submitted = "2027-01-01T10:\(10 + runs.count):00.000Z"
        try add(run)
    }

    /// Lets the cluster run a task; the members of some sweeps all append the same row.
    private func add(_ submitted: ModelRun, memberCount: Int = 1) throws {
        var run = Run(model: submitted, rows: [])
        if run.isSequence, let id = submitted.view.schedule {
            run.earlier = runs.filter { $0.model.view.schedule == id }
        }
        let (name, areEqual) = ("run\(runs.count)", happens(3))
        run.model.view.name = name
        if memberCount > 1 {
            run.model.view.array = ArrayProgressView(
                members: memberCount, chunks: memberCount, counts: [:])
        }
        let others = [Self.model, Self.settings, Self.shell, named, stray].filter { _ in
            happens(4) && !run.isSequence
        }
        for member in 0..<memberCount {
            let row =
                areEqual
                ? "\(name)\n" : "\(name),\(member)\n" + (happens(3) ? "more of \(name)\n" : "")
            var files = [
                Self.table: file(run.start + (run.isSequence ? run.rows.joined() : "") + row)
            ]
            for path in others where member == 0 || path == Self.settings {
                files[path] = file("<\(name) \(member)>")
            }
            run.model.outputs.append(files)
            run.rows.append(row)
        }
        cluster.tasks.withLock { [view = run.model.view] in $0[view.id] = view }
        runs.append(run)
        tell(
            "submit \(name)\(run.isSequence ? " in sequence" : "")\(submitted.view.schedule == nil ? "" : " by schedule"): \(run.rows), \(others)"
        )
    }

    private func fetch(_ run: Run, follows: Bool) async throws {
        let view = run.model.view
        // A task that began with rows which `undo` has taken back cannot add up.
        guard rows.hasPrefix(run.sent), !run.isSequence || hasOnlyRows(ofSequenceOf: run) else {
            return
        }
        tell("\(follows ? "follow" : "fetch") \(run.model.name)")
        let plan = DownloadPlan(
            path: project, home: HomeTargets(HomeRecord(of: view)),
            compared: .init(copying: view, to: project))
        let session = DownloadSession(plan, of: view, rounds: follows ? FollowedFiles() : nil)
        let before = (
            rows: rows, settings: text(of: Self.settings), fetched: fetched, count: journalCount
        )
        var parts = try cluster.parts(of: run.model)
        if happens(2), !run.isSequence { parts.reverse() }
        if follows {
            var running = view
            running.state = .running
            var round = parts[0]
            round.files = try cluster.tree(
                of: [
                    Self.table: file(run.start + run.rows[round.writerKey].prefix(2))
                ])
            try await Download(of: running, in: session, api).mergeRound([round])
        }
        let download = Download(of: view, in: session, api)
        let outcome = try await download.finishing { try await download.merge(parts) }
        try download.compare()
        let new = (run.earlier + [run]).filter { fetched.insert($0.model.id).inserted }
        ended.formUnion((run.earlier + [run]).map(\.model.id))
        if journalCount > before.count { undoable = before.fetched }
        try require(
            rows == before.rows + new.flatMap(\.rows).joined(),
            "the rows have not come in order: \(rows)")
        try checkRows()
        try check(outcome, of: run.model, settings: before.settings)
    }

    /// Whether the table has no other task's new rows; a sequence's do not add up with those, and its download fails.
    private func hasOnlyRows(ofSequenceOf run: Run) -> Bool {
        let series = run.model.view.schedule
        let all = runs.filter {
            $0.model.id == run.model.id || series != nil && $0.model.view.schedule == series
        }
        return rows == run.sent || all.contains { rows == $0.start + $0.rows.joined() }
    }

    private func undo() throws {
        guard let earlier = undoable.take() else { return }
        tell("undo")
        try DownloadUndo(of: nil, isDryRun: false).lines.forEach(LocalUser.current.say)
        fetched = earlier
        try checkRows()
    }

    private func checkRows() throws {
        let expected =
            "n,loss\n" + runs.filter { fetched.contains($0.model.id) }.flatMap(\.rows).joined()
        try require(
            rows.split(separator: "\n").sorted() == expected.split(separator: "\n").sorted(),
            "the table is\n\(rows)and not\n\(expected)")
        try require(Files.names(in: "\(project)/d") == ["all.csv"], "there are side files")
    }

    /// Checks the files outside the project, and that the download fails exactly if a result is not in its place.
    private func check(_ outcome: DownloadOutcome, of run: ModelRun, settings: String?) throws {
        let files = run.outputs[0]
        try require(
            text(of: Self.shell) == nil && text(of: stray) == nil, "a guarded path was written")
        // A schedule's run may replace what an earlier one has left.
        let series = runs.map(\.model).filter {
            run.view.schedule != nil && $0.view.schedule == run.view.schedule
        }
        let isOwn = series.contains { $0.outputs[0][Self.settings]?.text == settings }
        try require(
            settings.map {
                $0 == text(of: Self.settings)
                    || isOwn && files[Self.settings]?.text == text(of: Self.settings)
            }
                ?? (files[Self.settings] == nil || text(of: Self.settings) != nil),
            "the settings were replaced, or have not come")
        let misplaced = [Self.model, named, stray].filter {
            files[$0] != nil && files[$0]?.text != text(of: $0)
        }
        try require(
            outcome.isWrong == !misplaced.isEmpty,
            "\(misplaced) differ, and isWrong is \(outcome.isWrong)")
        for path in misplaced where path != stray {
            let folder = Files.path(Files.components(localPath(of: path)).dropLast())
            try require(
                Files.names(in: folder).contains {
                    Files.text("\(folder)/\($0)") == files[path]?.text
                },
                "\(path) is lost")
        }
    }

    private var journalCount: Int {
        JournalFolder(at: "\(disks.state)/magpie/journal").files().count
    }

    private func localPath(of name: String) -> String {
        name.isInHome
            ? disks.home + name.dropFirst(Self.home.count)
            : String(name.dropFirst(TaskFiles.outsideFolder.count))
    }

    private func text(of name: String) -> String? { Files.text(localPath(of: name)) }

    private func file(_ text: String) -> ModelFile {
        writeCount += 1
        return ModelFile(
            text: text, nanoseconds: 1_700_000_000_000_000_000 + writeCount * 1_000_000_001)
    }

    private func happens(_ oneIn: UInt64) -> Bool { random.next() % oneIn == 0 }

    private func tell(_ line: String) { transcript.lines.withLock { $0.append(line) } }

    private func require(_ condition: Bool, _ text: @autoclosure () -> String) throws {
        guard condition else { throw FolderChecker.Violation(text: text()) }
    }
}

import FileTrees
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Checkpoints of several folders, and of all of `/work`, in real containers.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct CheckpointScopeTests {
    /// A container that has run a script to its end.
    private struct Attempt {
        let bench: RunnerBench
        let id: ContainerID
        let spec: TaskSpec
        let text: String
        let folder: CheckpointFolder

        init(
            _ bench: RunnerBench, _ script: String, folders: [String], inputs: FileTree?,
            from start: FileTree? = nil, hasLiveSync: Bool = false, user: String? = nil
        ) async throws {
            (self.bench, id) = (bench, bench.newID())
            var checkpoint = CheckpointSpec(folders: folders, interval: .seconds(3_600))
            checkpoint.hasLiveSync = hasLiveSync
            checkpoint.start = start.map {
                Checkpoint(token: .zero, sequence: 1, tree: $0, time: WallTime(milliseconds: 1))
            }
            var spec = bench.task("export LC_ALL=C\n\(script)", inputs: inputs)
            (spec.checkpoint, spec.options.user) = (checkpoint, user)
            self.spec = spec
            let end = try await bench.finish(id, spec)
            let text = await bench.log(id).map(\.text).joined()
            try #require(end == .exited(ExitStatus(code: 0)), "\(text)")
            self.text = text
            let folder = CheckpointFolder(in: bench.paths(id).work)
            self.folder = try #require(folder)
        }

        func tree(filter: ((TreePath, FileStatus) -> PackDecision)? = nil) throws -> FileTree {
            let writer = bench.blobs.writer(for: .outputs)
            var options = PackOptions()
            options.filter = filter
            let tree = try folder.pack(into: writer, options: options)
            try writer.commit(tree)
            return tree
        }

        func outputs() async throws -> AttemptOutputs {
            try await bench.storeOutputs(id, spec.files)
        }
    }

    /// A file name too long to be renamed on an overlay mount.
    ///
    /// The runner must copy, instead of mount, any input tree with such a name.
    private static let longName = String(repeating: "x", count: 240)

    private func inputs(_ script: String, isCopied: Bool, _ bench: RunnerBench) throws -> FileTree {
        try bench.upload(script + (isCopied ? "\ntouch \(Self.longName)" : ""))
    }

    private func files(_ tree: FileTree?, _ bench: RunnerBench) throws -> [String] {
        try bench.listing(tree).filter { !$0.hasSuffix("/") }
    }

    @Test(arguments: [false, true])
    func `several folders are one tree, and are put back together`(isCopied: Bool) async throws {
        try await RunnerBench.run { bench in
            let inputs = try inputs("mkdir out; echo 0 >out/sent", isCopied: isCopied, bench)
            let folders = ["out", "a/ckpt", "out/inner", "empty"]
            let first = try await Attempt(
                bench, "echo 1 | tee a/ckpt/step a/other out/inner/frame; rm out/sent",
                folders: folders, inputs: inputs)
            #expect(first.folder.work.inputLayers.isEmpty == isCopied)
            #expect(first.folder.paths.map(\.description) == ["a/ckpt", "empty", "out"])
            let tree = try first.tree()
            let stored = ["a/ckpt/step=1", "out/inner/frame=1"]
            #expect(try files(tree, bench) == stored)
            let second = try await Attempt(
                bench, "grep -r . * | sort; echo half | tee a/ckpt/step out/new >result; ls empty",
                folders: folders, inputs: inputs, from: tree)
            #expect(second.text.hasPrefix("a/ckpt/step:1\nout/inner/frame:1\n"))
            #expect(second.folder.startTree == tree.digest && first.folder.startTree == nil)
            second.folder.planRollback(to: tree.digest, isRefusal: true)
            let outputs = try await second.outputs()
            #expect(try files(outputs.files, bench) == stored + ["result=half"])
            #expect(outputs.inputNotice == "the checkpoint replaced 'out' of the inputs")
        }
    }

    @Test func `a folder that is gone counts as a change while the others are quiet`() async throws
    {
        try await RunnerBench.run { bench in
            let attempt = try await Attempt(
                bench, "touch out/frame; sleep 0.1; rmdir ckpt", folders: ["ckpt", "out"],
                inputs: nil)
            #expect(try attempt.folder.survey().latestChange?.path.description == "ckpt")
        }
    }

    private static let project = """
        mkdir -p data/old gone/deep moved turns mode again
        for name in state untouched top data/a data/b data/old/c gone/deep/d moved/e turns/f \
            becomes again/g; do echo 0 >$name; done
        head -c 8M /dev/urandom >data/big; ln -s /etc link
        """

    @Test(arguments: [false, true], [nil, "77:78"])
    func `all of work is stored as changes, and the next attempts find it as it was`(
        isCopied: Bool, user: String?
    ) async throws {
        try await RunnerBench.run { bench in
            let inputs = try inputs(Self.project, isCopied: isCopied, bench)
            let describe = """
                find . -mindepth 1 -printf '%p %y %m %U %l\\n' | sort
                grep -r --exclude=big . . | sort
                """
            func attempt(_ script: String, from start: FileTree?) async throws -> Attempt {
                try await Attempt(
                    bench, script, folders: ["."], inputs: inputs, from: start, user: user)
            }
            let first = try await attempt(
                """
                echo 1 >state; echo 1 >new; rm -r top data/a gone turns becomes link again
                mv moved there; echo 1 >turns; mkdir becomes link again; echo 1 >link/passwd
                chmod 700 mode; : <>data/big
                \(describe)
                """, from: nil)
            let work = first.folder.work
            let notices = inotify_init1(Int32(IN_NONBLOCK | IN_CLOEXEC))
            defer { close(notices) }
            let input = (work.inputLayers.first ?? work.root) + "/data/old/c"
            try #require(inotify_add_watch(notices, input, UInt32(IN_OPEN)) >= 0)
            // The filter closure must be called only for changed paths, because a rank's filter
            // adds every path that it sees to the rank's checkpoint.
            let tree = try first.tree { path, _ in
                #expect("\(path)" != "untouched")
                return .include
            }
            var buffer = [UInt8](repeating: 0, count: 256)
            #expect(read(notices, &buffer, 256) < 0)
            let marks = ["again/g", "data/a", "gone", "moved", "top"].map {
                ".magpie/deleted/\($0)="
            }
            let changes = ["link/passwd=1", "new=1", "state=1", "there/e=0", "turns=1"]
            #expect(try files(tree, bench) == marks + changes)
            let second = try await attempt(describe, from: tree)
            #expect(second.text == first.text)
            #expect(second.folder.isStored(try second.folder.survey().version, as: tree.digest))
            let again = try second.tree()
            #expect(try bench.listing(again) == bench.listing(tree))
            #expect(try await files(second.outputs().files, bench) == changes)
            let third = try await attempt("echo 2 >top; rm new", from: again)
            let last = try files(third.tree(), bench)
            #expect(last.contains("top=2") && !last.contains(".magpie/deleted/top="))
            #expect(!last.contains("new=1"))
        }
    }

    @Test(arguments: [false, true])
    func `ignore rules apply outside named folders, and the next attempt is told`(
        isCopied: Bool
    ) async throws {
        try await RunnerBench.run { bench in
            let inputs = try inputs(
                """
                printf '%s\\n' build/ '*.o' '*.pt' __pycache__ runs >.gitignore
                printf '%s\\n' '!best.pt' secret >.magpieignore
                mkdir -p runs/ckpt; echo 0 | tee tracked.o >runs/ckpt/sent
                """, isCopied: isCopied, bench)
            let folders = [".", "runs/ckpt"]
            let first = try await Attempt(
                bench,
                """
                mkdir -p build __pycache__ .venv/bin .git; echo '*' >.venv/.gitignore
                echo 1 | tee build/app __pycache__/a.pyc .venv/bin/python .git/a.o new.o tracked.o \
                    best.pt secret runs/log runs/ckpt/last.pt
                """, folders: folders, inputs: inputs)
            let tree = try first.tree()
            let ignored = [
                ".venv/.gitignore", ".venv/bin/python", "build/app", "new.o", "runs/log",
            ]
            #expect(
                try files(tree, bench).filter { !$0.hasPrefix(".magpie/ignored/") } == [
                    ".git/a.o=1", "best.pt=1", "runs/ckpt/last.pt=1", "runs/ckpt/sent=0",
                    "tracked.o=1",
                ])
            let second = try await Attempt(
                bench,
                "ls -d .magpie .venv build \(ignored.joined(separator: " ")) 2>/dev/null || :",
                folders: folders, inputs: inputs, from: tree)
            #expect(second.text.isEmpty)
            let notice = try await second.outputs().inputNotice ?? ""
            #expect(notice.contains("lacks the ignored '.venv/.gitignore' and 5 more"), "\(notice)")
        }
    }

    @Test(arguments: [false, true])
    func `a survey sees a deleted input, and no write to an ignored file`(isCopied: Bool)
        async throws
    {
        try await RunnerBench.run { bench in
            let attempt = try await Attempt(
                bench, "echo 1 >busy.log", folders: ["."],
                inputs: try inputs("echo '*.log' >.gitignore; touch a", isCopied: isCopied, bench))
            let failure = #expect(throws: CheckpointFailure.self) { try attempt.tree() }
            #expect(
                failure == CheckpointFailure(.empty, detail: "ignore rules leave out 'busy.log'"))
            let (work, before) = (attempt.folder.work, try attempt.folder.survey().version)
            try Files.write(text: "longer", to: work.root + "/busy.log")
            #expect(try attempt.folder.survey().version == before)
            try work.edit { Files.remove("\($0)/a") }
            #expect(try attempt.folder.survey().version != before)
            #expect(try files(attempt.tree(), bench).first == ".magpie/deleted/a=")
        }
    }

    @Test func `an ignore file that is a link, or too large, ignores nothing`() async throws {
        try await RunnerBench.run { bench in
            try Files.write(text: "*", to: bench.folder + "/rules")
            let attempt = try await Attempt(
                bench,
                """
                ln -s \(bench.folder)/rules .magpieignore; mkdir at past; touch at/a past/a
                yes '*' | head -c \(WorkRules.sizeBytesMax) >at/.gitignore
                yes '*' | head -c \(WorkRules.sizeBytesMax + 1) >past/.gitignore
                """, folders: ["."], inputs: nil)
            let stored = try files(attempt.tree(), bench)
            #expect(stored.contains("past/a=") && !stored.contains("at/a="))
        }
    }

    @Test(arguments: [false, true])
    func `the deleted inputs and the ignored names are bounded`(isCopied: Bool) async throws {
        try await RunnerBench.run { bench in
            let attempt = try await Attempt(
                bench, "rm a b; for n in $(seq 0 \(WorkRules.ignoredCountMax)); do :>$n.o; done",
                folders: ["."],
                inputs: try inputs("echo '*.o' >.gitignore; touch a b", isCopied: isCopied, bench))
            #expect(try files(attempt.tree(), bench).count == 2 + WorkRules.ignoredCountMax)
            func deleted(max: Int) throws -> Int {
                try attempt.folder.work.view {
                    try DeletedInputs(in: $0, changes: $1, countMax: max).paths.count
                }
            }
            #expect(try deleted(max: 2) == 2)
            #expect(throws: FileTreeError.self) { try deleted(max: 1) }
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `a refusal rolls nothing back, but the tree of all ranks overlays work`(
        isCopied: Bool, isRefusal: Bool
    ) async throws {
        try await RunnerBench.run { bench in
            let tree = try bench.upload(
                "mkdir -p .magpie/deleted; touch .magpie/deleted/sent; echo 1 | tee state >shard")
            let attempt = try await Attempt(
                bench, "echo 2 | tee state sent >result", folders: ["."],
                inputs: try inputs("echo 0 >sent", isCopied: isCopied, bench))
            attempt.folder.planRollback(to: tree.digest, isRefusal: isRefusal)
            let expected =
                isRefusal ? ["result=2", "sent=2", "state=2"] : ["result=2", "shard=1", "state=1"]
            #expect(try await bench.listing(attempt.outputs().files) == expected)
        }
    }

    @Test func `a deletion marker does not follow symlinks`() async throws {
        try await RunnerBench.run { bench in
            let outside = bench.folder + "/outside"
            try Files.makeDirectory(outside)
            try Files.write([], to: outside + "/file")
            let tree = try bench.upload(
                "mkdir -p .magpie/deleted/out; touch .magpie/deleted/out/file")
            _ = try await Attempt(
                bench, "test -L out", folders: ["."],
                inputs: try bench.upload("ln -s \(outside) out"),
                from: tree)
            #expect(Files.exists(outside + "/file"))
        }
    }

    @Test func `live sync covers all of work, filters, and rolls back only its named folder`()
        async throws
    {
        try await RunnerBench.run { bench in
            let attempt = try await Attempt(
                bench, "echo 1 | tee ckpt/step notes open", folders: ["ckpt"], inputs: nil,
                hasLiveSync: true)
            let folder = attempt.folder
            #expect(folder.hasLiveSync && folder.paths == [.root])
            #expect(folder.namedPaths.map(\.description) == ["ckpt"])
            let tree = try attempt.tree { path, _ in "\(path)" == "open" ? .skip : .include }
            #expect(try files(tree, bench) == ["ckpt/step=1", "notes=1"])
            for name in ["ckpt/step", "notes"] {
                try Files.write(text: "2", to: "\(folder.work.root)/\(name)")
            }
            folder.planRollback(to: tree.digest, isRefusal: true)
            let outputs = try await attempt.outputs()
            #expect(try files(outputs.files, bench) == ["ckpt/step=1", "notes=2", "open=1"])
        }
    }

    @Test func `a container record from the previous release is readable`() async throws {
        try await RunnerBench.run { bench in
            let attempt = try await Attempt(
                bench, "echo 1 >out/ckpt/step", folders: ["out/ckpt"], inputs: nil)
            let records = attempt.folder.records
            #expect(!attempt.folder.isFromRelease3)
            Files.remove(records)
            try Files.makeDirectory(records)
            try Files.write(text: "out/ckpt\u{0}5000000000\u{0}/work", to: records + "/settings")
            let folder = try #require(CheckpointFolder(in: attempt.folder.work))
            #expect(folder.isFromRelease3 && !folder.hasLiveSync && folder.interval == .seconds(5))
            #expect(
                folder.paths.map(\.description) == ["out/ckpt"]
                    && folder.names.fields == WorkNames(top: "/work").fields)
        }
    }

    @Test(
        arguments: [
            (["a", "b"], "", "a/step:1\nb/step:1\nc/step:half\n"), (["b"], "b", "b/step:1\n"),
            (["."], "", "a/step:1\nb/step:1\nc/step:1\n"), (["."], "c", "c/step:1\n"),
        ] as [([String], String, String)])
    func `a child gets all folders of its parent's checkpoint, and no marks`(
        folders: [String], path: String, expected: String
    ) async throws {
        try await RunnerBench.run { bench in
            let outputs = try bench.upload("mkdir a b c; echo half | tee a/step b/new >c/step")
            let checkpoint = try bench.upload(
                "mkdir -p a b c .magpie/ignored; echo 1 | tee a/step b/step c/step >.magpie/ignored/x"
            )
            let isWhole = folders == ["."]
            var imported = ImportedFiles(
                parent: bench.newID().task,
                parts: isWhole ? [] : [OutputPart(tree: outputs.digest)],
                path: path)
            imported.checkpoint = ImportedCheckpoint(folders: folders, tree: checkpoint.digest)
            var spec = bench.task("grep -r . | sort")
            spec.files?.imports = [imported]
            let (_, text, stored) = try await bench.complete(spec)
            #expect(text == expected)
            #expect((stored.inputNotice?.contains("lacks the ignored 'x'") == true) == isWhole)
        }
    }
}

import Model
import Testing

@testable import ControlAPI

@Suite struct TaskNameTests {
    @Test(arguments: [
        ("a", true), ("Nightly-2.build_7", true), ("7z", true), ("", false), ("-a", false),
        (".a", false), ("a b", false), ("a/b", false), ("ä", false),
        (String(repeating: "x", count: TaskFilter.nameSizeBytesMax), true),
        (String(repeating: "x", count: TaskFilter.nameSizeBytesMax + 1), false),
    ])
    func `a name is one word without shell or path syntax`(
        name: String, isGood: Bool
    ) throws {
        var view = SpecView(command: ["a"])
        view.name = name
        #expect((try? view.spec())?.name == (isGood ? name : nil))
    }

    @Test func `labels are bounded, well-formed and have unique keys`() throws {
        func spec(_ labels: [String]) throws -> TaskSpec {
            var view = SpecView(command: ["a"])
            view.labels = labels
            return try view.spec()
        }
        let most = (0..<TaskFilter.labelCountMax).map { "k\($0)=v" }
        #expect(try spec(most).labels == most)
        #expect(throws: InvalidInput.self) { try spec(most + ["one=more"]) }
        let longest = "k=" + String(repeating: "x", count: TaskFilter.labelSizeBytesMax - 2)
        #expect(try spec([longest]).labels == [longest])
        for labels in [[longest + "x"], ["k"], ["=v"], ["k=a", "k=b"], ["k=a\nb"]] {
            #expect(throws: InvalidInput.self) { try spec(labels) }
        }
    }

    @Test(arguments: [
        (TaskFilter(), true), (TaskFilter(names: ["b", "a"]), true),
        (TaskFilter(names: ["b"]), false),
        (TaskFilter(labels: ["team=x"]), true), (TaskFilter(labels: ["team"]), true),
        (TaskFilter(labels: ["team=x", "run"]), true), (TaskFilter(labels: ["team=y"]), false),
        (TaskFilter(labels: ["tea"]), false), (TaskFilter(names: ["a"], labels: ["gone"]), false),
    ])
    func `a filter matches any of its names, and all of its labels`(
        choice: TaskFilter, isMeant: Bool
    ) {
        #expect(choice.contains(name: "a", labels: ["team=x", "run=7"]) == isMeant)
    }

    @Test func `a name filter does not match an unnamed task`() {
        #expect(!TaskFilter(names: ["a"]).contains(name: nil, labels: []))
        #expect(TaskFilter().contains(name: nil, labels: []))
    }

    /// A spec whose fields all differ from their defaults.
    static let unusual: TaskSpec = {
        var spec = TaskSpec(command: ["sh", "-c", "exit 3"])
        (spec.name, spec.labels) = ("nightly", ["team=x"])
        (spec.environment, spec.workingDirectory) = (["A=1", "B="], "/tmp")
        if let image = ImageName("tools:2") { spec.rootfs = .image(image, nil) }
        spec.resources = Resources(cpuMillis: 1_001, memoryBytes: 3 << 30)
        (spec.pidsMax, spec.attemptsMax) = (17, 4)
        spec.volumes = [VolumeMount(source: "/data", target: "/mnt", isReadOnly: true)]
        (spec.restart, spec.onPartition) = (.onFailure(restartsMax: 3), .wait)
        (spec.timeout, spec.grace) = (.milliseconds(1_001), .milliseconds(2_002))
        (spec.constraints, spec.retention) = (["zone=a"], .seconds(86_400))
        spec.options.user = "1000:5"
        (spec.options.hostname, spec.options.entrypoint) = ("h", ["x"])
        (spec.options.stopSignal, spec.options.network) = (2, .host)
        spec.options.tmpfs = [TmpfsMount(target: "/a"), TmpfsMount(target: "/b", sizeBytes: 8_192)]
        spec.options.isRootReadOnly = true
        (spec.options.capabilitiesDropped, spec.options.capabilitiesAdded) = (
            ["ALL"], ["CAP_CHOWN"]
        )
        spec.options.ulimits = [Ulimit(kind: .nofile, soft: 5, hard: .max)]
        (spec.options.shmSizeBytes, spec.options.diskBytes) = (1 << 20, 5_000_001)
        (spec.options.isBestEffort, spec.options.terminal) = (
            true, TerminalSize(rows: 5, columns: 9)
        )
        return spec
    }()

    @Test(arguments: [TaskSpec(command: ["true"]), unusual])
    func `a task's shown spec submits the same task`(spec: TaskSpec) throws {
        #expect(try SpecView(spec).spec() == spec)
    }
}

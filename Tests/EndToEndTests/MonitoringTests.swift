import StateLiterals
import ControlAPI
import Foundation
import Model
import TestSupport
import Testing

/// Tests the metrics, the alert rules and Grafana dashboard that use them, and the JSON log.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct MonitoringTests {
    private static let rules = Checkout.path("Packaging/Monitoring/alerts.yml")
    private static let dashboard = Checkout.path("Packaging/Monitoring/grafana-dashboard.json")

    /// The path of promtool, as fetched by `Scripts/test` or found in `PATH`.
    private static let promtool =
        ([Checkout.path(".build/tools")]
        + ProcessInfo.processInfo.environment["PATH", default: ""].fields(separatedBy: ":"))
        .map { "\($0)/promtool" }.first(where: FileManager.default.isExecutableFile)

    @Test(.needsNode, .enabled(if: promtool != nil, "needs promtool, which Scripts/test fetches"))
    func `promtool accepts the metrics, rules and queries, and every metric they name exists`()
        async throws
    {
        try await TestCluster.run(of: 1, options: ["--no-tasks"]) { cluster in
            let (text, samples) = try await cluster.nodes[0].metrics()
            let alerts = try String(contentsOfFile: Self.rules, encoding: .utf8)
            let queries = try Self.panelQueries()
            let series = samples.keys.joined(separator: " ")
            let names = Set(samples.keys.map { $0.prefix { $0 != "{" } })
            for selector in (alerts + queries.joined(separator: " "))
                .matches(of: /(magpie_\w+)(?:\{[^}]*\b(state|code)=~?"([^"]+)")?/)
            {
                #expect(names.contains(selector.1), "\(selector.1)")
                for value in selector.3?.split(separator: "|") ?? [] {
                    #expect(series.contains("\(selector.1){\(selector.2 ?? "")=\"\(value)\"}"))
                }
            }
            let counts = ["alert:", "summary:", "remedy:"].map { alerts.ranges(of: $0).count }
            #expect(Set(counts).count == 1 && queries.count > 20)

            let records = queries.enumerated().map { ["record": "panel:\($0)", "expr": $1] }
            try JSONSerialization.data(
                withJSONObject: ["groups": [["name": "panels", "rules": records]]],
                options: .withoutEscapingSlashes
            ).write(to: cluster.folder.appendingPathComponent("panels.yml"))
            try Data(text.utf8).write(to: cluster.folder.appendingPathComponent("metrics"))
            let script = #"""
                cd "$1" && "$0" check metrics <metrics && "$0" check rules panels.yml "$2" &&
                "$0" test rules "$3"
                """#
            let result = try await Program.run(
                "/bin/sh",
                [
                    "-c", script, Self.promtool ?? "", cluster.folder.path, Self.rules,
                    Checkout.path("Tests/Scenarios/Monitoring/alerts-test.yml"),
                ])
            #expect(result.code == 0, "\(result.output)\(result.errors)")
        }
    }

    @Test(.needsContainers)
    func `each stage of an attempt is counted once in the cluster, and the log is JSON`()
        async throws
    {
        let labels = [0: ["--label", "first=yes"]]
        try await TestCluster.run(of: 2, options: ["--log-format", "json"], ownOptions: labels) {
            cluster in
            let node = cluster.nodes[0]
            func total(_ name: String) async throws -> Double {
                try await node.metrics().samples["magpie_task_\(name)", default: .nan]
                    + cluster.nodes[1].metrics().samples["magpie_task_\(name)", default: .nan]
            }
            func counts() async throws -> [Double] {
                try await [
                    total("queue_wait_seconds_count"), total("start_seconds_count"),
                    total("run_seconds_count"),
                ]
            }
            func run(_ arguments: String...) async throws -> String {
                try await node.client(["run", "-d"] + arguments).output.filter { $0 != "\n" }
            }
            let atStart = try await Set(node.metrics().samples.keys)

            // The queue wait is measured from the `--at` time, or from the submission if a slow
            // client submitted later.
            let delayed = try await run("--at", "+1s", "true")
            _ = try await node.client("wait", delayed)
            let task = try await node.status(of: delayed)
            let times = try [task.spec?.notBefore, task.attempts.first?.claimed, task.submitted].map
            {
                try Quantities.time($0 ?? "", now: WallTime(milliseconds: 0))
            }
            let waited = try await total("queue_wait_seconds_sum")
            #expect(abs(waited - max((times[1] - max(times[0], times[2])).seconds, 0)) < 0.002)

            // Add an array of two chunks, and a task with two attempts. The queue wait metric
            // counts each chunk, but only a task's first attempt.
            _ = try await node.client(
                "wait", run("--array", "1-4", "--chunk", "2", "true"),
                run("--restart", "on-failure:1", "false"))
            #expect(try await counts() == [4, 5, 5])
            #expect(try await total("claim_seconds_count") >= 5)
            let samples = try await node.metrics().samples
            #expect(Set(samples.keys) == atStart)
            #expect(samples["magpie_disk_sync_seconds_sum", default: 0] > 0)

            // A restarted daemon that adopts a running task records only the task's end in its
            // metrics.
            let adopted = try await run(
                "--constraint", "first=yes", "--on-partition", "wait", "sleep", "600")
            try await eventually("it runs") {
                try await node.status(of: adopted).state == "running"
            }
            await node.stop()
            try await node.start(["start"])
            let before = try await counts()
            _ = try await node.client("kill", adopted)
            _ = try await node.client("wait", adopted)
            #expect(try await zip(counts(), before).map(-) == [0, 0, 1])
            #expect(try await node.metrics().samples["magpie_task_start_seconds_count"] == 0)

            let log = try String(contentsOfFile: node.dataDirectory.path + ".log", encoding: .utf8)
            let entries = try log.split(separator: "\n").map(Self.entry)
            #expect(entries.allSatisfy { $0["node"] == node.name })
            #expect(entries.contains { $0["message"] == "audit" && $0["task"] == adopted })
        }
    }

    @Test func `a start error is logged as JSON, however the format was set`() async throws {
        try await Checkout.withScratchDirectory { folder in
            let file = folder.appendingPathComponent("config")
            try Data("bogus = 1\nlog-format = json\n".utf8).write(to: file)
            let cases: [(arguments: [String], variable: String, code: Int32, cause: String)] = [
                (["--log-format=json", "--bogus"], "", 64, "--bogus"),
                (["--cpus", "many"], "json", 1, "--cpus many"),
                (["--config", file.path], "", 1, "line 1"),
                (["--log-format", "json", "--no-tasks"], "text", 1, file.path),
            ]
            for (arguments, variable, code, cause) in cases {
                let result = try await Program.run(
                    "daemon", ["start", "--data-dir", file.path] + arguments,
                    environment: ["MAGPIE_LOG_FORMAT": variable])
                let entry = try Self.entry(result.errors[...])
                #expect(
                    result.code == code && entry["message"]?.contains(cause) == true, "\(entry)")
            }
        }
    }

    private static func entry(_ line: Substring) throws -> [String: String] {
        try JSONDecoder().decode([String: String].self, from: Data(line.utf8))
    }

    /// The queries of all panels, with values for Grafana's variables.
    private static func panelQueries() throws -> [String] {
        let data = try Data(contentsOf: URL(fileURLWithPath: dashboard))
        let document = try JSONSerialization.jsonObject(with: data) as? [String: Any]
        let panels = document?["panels"] as? [[String: Any]] ?? []
        return panels.flatMap { $0["targets"] as? [[String: Any]] ?? [] }.map {
            ($0["expr"] as? String ?? "").replacing("$__rate_interval", with: "1m")
        }
    }
}

import StateLiterals
import AsyncHTTPClient
import ControlAPI
import FileTrees
import Foundation
import Model
import NIOCore
import NIOHTTP1
import Runner
import TestSupport
import Testing
import TreeFixtures

@testable import Daemon

/// Tests the API routes for chunks and array members, with real containers.
@Suite(.sharesCore, .timeLimit(.minutes(30)), .needsContainers)
struct ArrayRunTests {
    private func run(_ body: @escaping @Sendable (TestAPI) async throws -> Void) async throws {
        try await TestAPI.run(profile: .lan, runsTasks: true, body)
    }

    /// Summarizes each log frame as text: an array member's output or exit code, or a chunk's end.
    private func words(_ frames: [LogFrame]) -> [String] {
        frames.compactMap { frame in
            let member = frame.member.map { "\($0)" } ?? ""
            if let data = frame.data { return "\(member):\(String(decoding: data, as: UTF8.self))" }
            if let end = frame.memberEnd { return "\(member)=\(end.exitCode ?? -1)" }
            return frame.chunkEnd.map { "chunk \($0)" } ?? frame.end?.state.name ?? frame.notice
        }
    }

    private func upload(entries: [String], to api: TestAPI) async throws -> TreeView {
        let blobs = MemoryBlobs()
        let packer = ArrayEntryPacker(into: blobs)
        for entry in entries { try packer.add(Array(entry.utf8)) }
        let tree = try packer.finish()
        for digest in blobs.digests {
            try await api.driver.blobs.store.put(blobs[digest] ?? [], as: digest)
        }
        try await api.driver.blobs.store.commit(tree)
        return TreeView(tree)
    }

    @Test func `members have their own results and output, and only failed ones are retried`()
        async throws
    {
        try await run { api in
            let entries = try await upload(entries: ["a", "b b", "c", "d", "é"], to: api)
            let script = #"printf "x\n$MAGPIE_ENTRY\n"; case $i in 2) exit 7;; 5) exit 9;; esac"#
            let id = try await api.submit(script: script) {
                $0.array = ArrayView(indices: "1-5", entries: entries, chunk: 2)
            }
            let stream = try await api.frames(ChunkFrame.self, APIPaths.chunks(id) + "?follow=true")
            let chunks = stream.compactMap(\.chunk).sorted { $0.number < $1.number }
            expectEqual(chunks.map(\.indices), ["1-2", "3-4", "5"])
            expectEqual(chunks.map(\.failedIndices), ["2", nil, "5"])
            expectEqual(stream.last?.end?.array?.failedIndices, "2,5")
            let rest = try await api.frames(ChunkFrame.self, APIPaths.chunks(id) + "?skip=0,2")
            expectEqual(rest.compactMap(\.chunk?.number), [1])

            var members: [String] = []
            for index in 1...5 {
                let view = try await api.task("\(id)_\(index)")
                members.append("\(view.state) \(view.exitCode ?? -1) \(view.member?.entry ?? "")")
            }
            expectEqual(
                members,
                ["complete 0 a", "failed 7 b b", "complete 0 c", "complete 0 d", "failed 9 é"])
            for (path, text) in [
                ("/logs", "x\na\nx\nb b\nx\nc\nx\nd\nx\né\n"), ("/logs?from=chunk-2", "x\né\n"),
                ("/logs?tail=1&follow=true", "a\nb b\nc\nd\né\n"), ("_2/logs", "x\nb b\n"),
                ("_3/logs?tail=1", "c\n"), ("_5/logs?tail=1", "é\n"),
                ("_4/logs?attempt=1", "x\nd\n"),
                ("_4/logs?stream=stderr", ""), ("_4/logs?until=1", ""), ("_4/logs?tail=0", ""),
            ] {
                expectEqual(try await api.ask(.GET, APIPaths.task(id) + path).text, text)
            }
            expectEqual(
                words(try await api.frames(LogFrame.self, APIPaths.chunkLogs(id, chunks: "2,0"))),
                ["1:x\na\n", "1=0", "2:x\nb b\n", "2=7", "chunk 0", "5:x\né\n", "5=9", "chunk 2"])

            let retry = try await api.ask(.POST, APIPaths.task(id) + "/retry").value(
                SubmitReply.self)
            let again = try await api.task(retry.task.id, isEnded: true)
            expectEqual([again.spec?.array?.indices, again.array?.failedIndices], ["2,5", "2,5"])
            expectEqual(
                try await api.ask(.GET, APIPaths.task(again.id) + "/logs?tail=1").text, "b b\né\n")
            try await api.expectRefusal(
                .POST, APIPaths.task("\(id)_1/retry"), nil, 409, "is complete")
        }
    }

    @Test func `in a running chunk earlier members have ended, and one can be followed`()
        async throws
    {
        try await run { api in
            let script =
                "echo $i; [ $i = 1 ] || until [ -e /shared/$i ]; do sleep 0.05; done; echo end"
            let id = try await api.submit(script: script) {
                $0.array = ArrayView(indices: "1-3", chunk: 3)
            }
            let path = APIPaths.task("\(id)_2/logs?follow=true")
            let begun = try await api.frames(LogFrame.self, path) { $0.data != nil }
            expectEqual(words(begun), [":2\n"])
            // Output can arrive before the start is recorded.
            try await eventually("the chunk runs") {
                try await api.task("\(id)_2").state.name == "running"
            }
            var states: [String] = []
            for index in 1...3 { states.append(try await api.task("\(id)_\(index)").state.name) }
            expectEqual(states, ["complete", "running", "queued"])
            let stats = try await api.ask(.GET, APIPaths.task("\(id)_2/stats"))
            expectEqual(try stats.value(StatsView.self).id, "\(id)_2")

            // Let member 2 finish. Its log must end although member 3, and so the chunk, keeps
            // running.
            try Data().write(to: URL(fileURLWithPath: "\(api.shared)/2"))
            let rest = try await api.frames(
                LogFrame.self, path + "&from=\(begun.last?.cursor ?? "")")
            expectEqual(words(rest), [":end\n", "complete"])
            expectEqual(rest.last?.end?.id, "\(id)_2")
            _ = try await api.ask(.POST, APIPaths.task(id) + "/cancel")
            expectEqual(try await api.task(id, isEnded: true).array?.counts["canceled"], 3)
            expectEqual(try await api.ask(.GET, APIPaths.task("\(id)_2/logs")).text, "2\nend\n")
        }
    }

    @Test
    func `events show no chunk, silent chunks need no request, and a timeout is a member's own`()
        async throws
    {
        try await run { api in
            let events = try await api.stream(APIPaths.events)
            let silent = try await api.submit(script: "true") {
                $0.array = ArrayView(indices: "1-6")
            }
            var lines = EventLines()
            var tasks: [TaskView] = []
            for try await piece in events {
                tasks += try lines.take(piece.readableBytesView)
                    .compactMap { try? JSONDecoder().decode(TaskView.self, from: $0.data) }
                if tasks.contains(where: { $0.id == silent && $0.isTerminal && !$0.unconfirmed }) {
                    break
                }
            }
            expectEqual(Set(tasks.map(\.id)), [silent])
            let chunks = try await api.frames(ChunkFrame.self, APIPaths.chunks(silent))
            expectEqual(chunks.compactMap(\.chunk?.hasOutput), Array(repeating: false, count: 6))
            try await api.expectRefusal(
                .POST, APIPaths.task(silent) + "/retry", nil, 409, "nothing")

            let slow = try await api.submit(script: "[ $i = 2 ] || exec sleep 100") {
                ($0.timeoutSeconds, $0.array) = (2, ArrayView(indices: "1-2", chunk: 2))
                $0.dependencies = [DependencyView(task: silent)]
            }
            let first = try await api.task("\(slow)_1", isEnded: true)
            expectEqual(
                [first.state.name, first.reason], ["failed", "used up its run time of 2.0 s"])
            expectEqual(first.causes, [.timedOut])
            expectEqual(try await api.task("\(slow)_2").state, "complete")
            let retry = try await api.ask(.POST, APIPaths.task("\(slow)_1/retry"))
            let again = try await api.task(try retry.value(SubmitReply.self).task.id)
            expectEqual([again.spec?.array?.indices, again.dependencies?.first?.task], ["1", nil])
        }
    }
}

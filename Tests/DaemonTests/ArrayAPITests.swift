import StateLiterals
import ControlAPI
import Foundation
import Model
import NIOHTTP1
import TestSupport
import Testing

@testable import Daemon

/// Arrays, dependencies, retry and bulk cancel on a node that runs nothing.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ArrayAPITests {
    @Test func `an array is one task, and invalid requests for it get advice`() async throws {
        try await TestAPI.run { api in
            let id = try await api.submit(script: "true") {
                $0.array = ArrayView(indices: "2-2000000:2", chunk: 10)
            }
            let plain = try await api.submit(script: "true")
            let list = try await api.ask(.GET, APIPaths.tasks).value([TaskView].self)
            expectEqual(list.count, 2)
            expectEqual(list.compactMap { $0.array?.counts["queued"] }, [1_000_000])
            let metrics = try await api.ask(.GET, APIPaths.metrics).text
            #expect(metrics.contains(#"magpie_array_members{state="queued"} 1000000"#))
            let member = try await api.task("\(id.suffix(8))_42")
            expectEqual([member.id, member.state.name], ["\(id)_42", "queued"])
            expectEqual(member.member, MemberView(array: id, index: 42, chunk: 2))
            let rows: [(HTTPMethod, String, String?, Int, String)] = [
                (.GET, "\(id)_3", nil, 404, "2-2000000:2"),
                (.GET, "\(plain)_1", nil, 404, "not an array"),
                (.GET, "\(plain)/chunks", nil, 409, "not an array"),
                (.GET, "\(id)/stats", nil, 409, "client stats \(id)_INDEX"),
                (.GET, "\(id)_2/stats", nil, 409, "not started"),
                (.POST, "\(id)/exec", #"{"command":["a"]}"#, 409, "client exec \(id)_INDEX"),
                (.POST, "\(id)/signal", #"{"signal":9}"#, 409, "client cancel \(id)"),
                (.POST, "\(id)_2/signal", #"{"signal":9}"#, 409, "shares its container"),
                (.POST, "\(id)_2/attach", nil, 409, "client logs -f"),
                (.POST, "\(id)_2/cancel", nil, 409, "client cancel \(id)"),
                (.POST, "\(id)/retry", nil, 409, "has not ended"),
                (.GET, "\(id)/logs?attempt=1", nil, 400, "name a member"),
                (.GET, "\(id)/chunks?skip=9-1", nil, 400, "skip: '9-1'"),
                (.GET, "\(id)/chunks/7/logs", nil, 409, "chunk 7"),
                (.GET, "\(id)/chunks/100000/logs", nil, 404, "0 to 99999"),
                (.POST, "cancel", "{}", 400, "'names' or 'labels'"),
            ]
            for (method, path, body, status, words) in rows {
                try await api.expectRefusal(method, APIPaths.task(path), body, status, words)
            }
            for (parent, status, words) in [
                (#""\#(id)_2""#, 400, "whole array"), (#""abcdefabc""#, 404, "dependencies: "),
                (#""\#(id)","if":"any""#, 400, "spec.dependencies.[0].if"),
            ] {
                let body = #"{"spec":{"command":["a"],"dependencies":[{"task":\#(parent)}]}}"#
                try await api.expectRefusal(.POST, APIPaths.tasks, body, status, words)
            }
        }
    }

    @Test func `a bulk cancel names what it ended, and a retry brings that back once`() async throws
    {
        try await TestAPI.run { api in
            func submit(_ label: String, after parent: String? = nil) async throws -> String {
                try await api.submit(script: "true") { spec in
                    spec.labels = [label]
                    spec.dependencies = parent.map { [DependencyView(task: "\($0.suffix(9))")] }
                }
            }
            let open = try await submit("batch=2")
            let waiting = try await submit("batch=1", after: open)
            let doomed = try await submit("batch=3", after: waiting)
            let array = try await api.submit(script: "true") {
                ($0.labels, $0.array) = (["batch=1"], ArrayView(indices: "1-1000", maxParallel: 4))
            }
            let reply = try await api.ask(.POST, APIPaths.bulkCancel, #"{"labels":["batch=1"]}"#)
            var lines = FrameLines<CancelFrame>()
            expectEqual(
                try lines.take(reply.text.utf8),
                [CancelFrame(ids: [waiting, array].sorted()), CancelFrame(count: 2)])

            let frames = try await api.frames(
                ChunkFrame.self, APIPaths.chunks(array) + "?follow=true")
            expectEqual(frames.compactMap(\.chunk), [])
            expectEqual(frames.last?.end?.array?.counts["canceled"], 1_000)
            expectEqual(try await api.task("\(array)_1000").state, "canceled")
            expectEqual(try await api.task(doomed, isEnded: true).state, "canceled")
            try await api.expectRefusal(.POST, APIPaths.task(doomed) + "/retry", nil, 409, waiting)

            var random = SystemRandomNumberGenerator()
            let id = TaskID(at: NodeDriver.wallTime, using: &random).description
            let (path, body) = (APIPaths.task(waiting) + "/retry", #"{"id":"\#(id)"}"#)
            _ = try await api.task(waiting, isEnded: true)
            for _ in 0..<2 {
                expectEqual(
                    try await api.ask(.POST, path, body).value(SubmitReply.self).task.id, id)
            }
            expectEqual(
                try await api.task(id).dependencies,
                [
                    DependencyStatusView(
                        task: open, condition: "success", upload: nil, state: "queued", met: false,
                        command: "sh -c i=$MAGPIE_ARRAY_INDEX; true")
                ])
            try await api.expectRefusal(
                .POST, APIPaths.task(array) + "/retry", body, 409, "different")
            try await api.expectRefusal(.POST, path, #"{"id":"\#(waiting)"}"#, 400, "of its own")
        }
    }

    @Test func `subtracting ranges leaves exactly the other numbers`() {
        func ranges(_ bits: Int) -> [ClosedRange<Int>] {
            (0..<6).split { bits >> $0 & 1 == 0 }.map { $0.lowerBound...$0.upperBound - 1 }
        }
        let wrong = (0..<4_096).filter { pair in
            let (all, holes) = pair.quotientAndRemainder(dividingBy: 64)
            return ArrayResults.subtracting(ranges(holes), from: ranges(all))
                != ranges(all & ~holes)
        }
        expectEqual(wrong, [])
    }
}

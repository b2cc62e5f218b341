import ArgumentParser
import ControlAPI
import Foundation
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Console
@testable import Submission
@testable import Workspace

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ScheduleCommandTests {
    private func request(_ words: [String]) throws -> AddScheduleRequest {
        let words = ClientCommand.withNodeBehindCommand(words)
        let first = try #require(try ClientCommand.parseAsRoot(words) as? ScheduleAddCommand)
        let add = try #require(try first.takingName(from: words) as? ScheduleAddCommand)
        return try add.request(zone: add.tz ?? "UTC").0
    }

    @Test(arguments: [
        "schedule add n --cron @daily --cpus 2 ls --cron n",
        "-N a:1 schedule add --cron=@daily n --cpus 2 -- ls --cron n",
        "schedule add --cpus 2 --cron @daily n ls -- --cron n",
    ])
    func `options stand on either side of the name, and end at the command`(line: String) throws {
        let request = try request(line.components(separatedBy: " "))
        #expect(request.cron == "@daily" && request.spec.name == "n" && request.spec.cpus == 2)
        #expect(request.spec.command == ["ls", "--cron", "n"])
    }

    @Test func `the line that status shows adds the same schedule`() throws {
        var spec = try SpecView(command: ["-x", "a b"]).spec()
        (spec.name, spec.labels) = ("n", ["a=b"])
        let times = ScheduleSpec(
            cron: "0 2 * * *", zone: "Asia/Tokyo", overlap: .allow, deadline: .seconds(90))
        let id = try #require(TaskID(TaskID.new()))
        var view = ScheduleView(id: id, times, of: spec, submitted: .now)
        view.spec = SpecView(spec)
        let again = try request(Array(try #require(ScheduleText.addLine(of: view)).dropFirst()))
        #expect(try again.schedule() == times)
        #expect(try again.spec.spec() == spec)
    }

    @Test func `the local zone is the one that date uses, if it has an IANA name`() throws {
        let (files, top) = (FileManager.default, "\(NSTemporaryDirectory())magpie-\(UUID())")
        defer { try? files.removeItem(atPath: top) }
        let tokyo = "\(top)/zoneinfo/Asia/Tokyo"
        try files.createDirectory(atPath: "\(top)/zoneinfo/Asia", withIntermediateDirectories: true)
        try Data("TZif".utf8).write(to: URL(filePath: tokyo))
        func name(_ setting: String? = nil) -> String? {
            let environment = ["TZDIR": "\(top)/zoneinfo", "TZ": setting].compactMapValues(\.self)
            return LocalZone.name(environment, configuration: top)
        }
        #expect(
            [":Asia/Tokyo", tokyo, "", "JST-9", nil].map(name) == [
                "Asia/Tokyo", "Asia/Tokyo", "UTC", nil, "UTC",
            ])
        try files.createSymbolicLink(atPath: "\(top)/localtime", withDestinationPath: tokyo)
        #expect(name() == "Asia/Tokyo")
        try files.removeItem(atPath: "\(top)/localtime")
        try files.copyItem(atPath: tokyo, toPath: "\(top)/localtime")
        #expect(name() == nil)
        try Data("Asia/Tokyo\n".utf8).write(to: URL(filePath: "\(top)/timezone"))
        #expect(name() == "Asia/Tokyo")
    }
}

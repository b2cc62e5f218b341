import Foundation
import Gossip
import Testing

@testable import Daemon

/// The options that a daemon saves, and those that it reports to peers.
@Suite struct StartRecordTests {
    private func warning(_ former: OptionTexts, then now: OptionTexts = [:]) -> String {
        StartRecord(now).warning(after: StartRecord(former)) ?? ""
    }

    @Test func `dropped options are listed in shell syntax`() {
        let former = [
            "label": ["a=1", "b=2"], "allow-volume": ["/my data"], "no-tasks": ["yes"],
            "cpus": ["1", "2"],
        ]
        let words = ": --cpus 2 --label a=1 --label b=2 --allow-volume '/my data' --no-tasks ("
        #expect(warning(former, then: ["label": ["a=1"]]).contains(words))
    }

    @Test func `changed values and sources cause no warning`() {
        let former = ["cpus": ["1"], "label": ["a=1"], "config": ["f"], "data-dir": ["/d"]]
        #expect(warning(former, then: ["cpus": ["2"], "label": ["a=2"], "name": ["n"]]) == "")
        #expect(warning(["no-tasks": ["false"]]) == "")
        #expect(warning(["no-tasks": ["true"]], then: ["no-tasks": ["false"]]) == "")
    }

    @Test func `the remedy names the file or the service that had the options`() {
        #expect(warning(["config": ["/etc/m"], "cpus": ["1"]]).contains("--config /etc/m"))
        var service = StartRecord(["cpus": ["1"]])
        service.isService = true
        #expect(StartRecord([:]).warning(after: service)?.contains("systemctl start") == true)
    }

    @Test func `no token is stored, and a bad file or disk stops nothing`() throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        let record = StartRecord(["token": ["secret"], "token-file": ["secret"], "cpus": ["1"]])
        #expect(record.save(in: folder.path)?.contains("could not write") == true)
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let file = folder.appending(path: StartRecord.fileName)
        try Data("{".utf8).write(to: file)
        #expect(StartRecord.saved(in: folder.path) == nil)
        #expect(record.save(in: folder.path) == nil)
        #expect(StartRecord.saved(in: folder.path) == record)
        #expect(try !String(contentsOf: file, encoding: .utf8).contains("secret"))
    }

    @Test func `peers see normalized options, without defaults or local ones`() throws {
        let first = ["retain": ["24h"], "allow-volume": ["/b/", "/a"], "shared-dir": ["/s"]]
        let second = [
            "retain": ["1d"], "allow-volume": ["/a", "/b", "/s"], "shared-dir": ["/s/"],
            "log-max": ["40M"], "steal-policy": ["proportional"], "default-network": ["none"],
            "default-registry": ["docker.io"], "cpus": ["1"], "label": ["a=1"], "name": ["n"],
        ]
        #expect(try NodeOptions(DaemonSettings(first)) == NodeOptions(DaemonSettings(second)))
    }

    @Test func `peers see every compared option under its own name`() throws {
        let values = [
            "retain": "90m", "default-network": "outbound", "default-registry": "127.0.0.1:1",
            "shared-dir": "/s", "user-group": "root", "allow-volume": "/a", "allow-cap": "ALL",
            "rootfs": "/usr", "log-max": "1G", "steal-policy": "spread",
            "default-on-partition": "wait", "software-dir": "/opt",
        ]
        var texts = values.mapValues { [$0] }
        (texts["allow-outbound-network"], texts["no-tasks"]) = (["true"], ["true"])
        let options = NodeOptions(try DaemonSettings(texts))
        for name in NodeOptions.Name.allCases {
            #expect(options[name] == values[name.rawValue, default: "set"])
        }
    }
}

import ArgumentParser
import Testing

@testable import Daemon

@Suite struct StartLineTests {
    private func line(_ words: [String]) throws -> StartLine? {
        let command = try DaemonCommand.parseAsRoot(words)
        return (command as? StartCommand)?.line ?? (command as? JoinCommand)?.line
    }

    @Test func `each option is read as the library reads it`() throws {
        for option in DaemonSettings.known.union(["config"]).sorted() {
            let isFlag = DaemonSettings.flags.contains(option)
            let words = ["join", "a:1", "--\(option)"] + (isFlag ? [] : ["x"]) + ["b"]
            let plain = try #require(StartLine(plain: words), "\(option)")
            #expect(plain.given == [option: [isFlag ? "true" : "x"]])
            #expect(plain.seeds == ["a:1", "b"])
            #expect(try line(words) == plain)
        }
    }

    @Test(arguments: [
        "start", "start --data-dir /d --no-tasks --bind 127.0.0.1:0",
        "start --label a=1 --name n --label b=2 --allow-cap ALL --allow-cap NET_RAW",
        "join --token t 10.0.0.1 --config /c 10.0.0.2:7946",
    ])
    func `a plain line is read as the library reads it`(text: String) throws {
        let words = text.split(separator: " ").map(String.init)
        let plain = try #require(StartLine(plain: words))
        #expect(try line(words) == plain)
    }

    @Test(arguments: [
        "", "leave", "token --uses 1", "--version", "start --help", "start -h", "start seed",
        "start --token t", "start --name", "start --name --no-tasks", "start --name=n",
        "start --name a --name b", "start --cpus -1", "start --nmae x", "start -- x",
        "start --no-tasks --no-tasks", "join", "join --token t", "help join",
        "start --token-file f",
    ])
    func `whatever else there is, is the library's`(text: String) {
        #expect(StartLine(plain: text.split(separator: " ").map(String.init)) == nil)
    }
}

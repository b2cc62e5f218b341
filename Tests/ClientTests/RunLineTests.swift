import ArgumentParser
import ControlAPI
import Model
import Testing

@testable import APIClient
@testable import Client
@testable import Console
@testable import Submission
@testable import Workspace

@Suite struct RunLineTests {
    @Test(arguments: [
        ["true"], ["--", "-x", "--", "y"], ["sh", "-c", "echo 'a b' $HOME"],
        ["--name", "n", "-l", "a=1", "--label", "b=x y", "-e", "A=1", "sh"],
        ["--cpus", "1.5", "--memory", "1536M", "--pids", "20", "--disk", "5000001", "sh"],
        ["--restart", "on-failure:2", "--max-attempts", "3", "--on-partition", "wait", "sh"],
        ["--retain", "1d", "--timeout", "90.5s", "--grace", "1m", "--constraint", "z=a", "sh"],
        ["--image", "tools", "--entrypoint", "", "-w", "/tmp", "-u", "5", "--hostname", "h"],
        [
            "-i", "--stop-signal", "INT", "--tmpfs", "/a:size=8K", "--read-only", "--shm-size",
            "1M", "sh",
        ],
        ["--rootfs", "/r", "-v", "/a:/b:ro", "--cap-drop", "ALL", "--cap-add", "CHOWN", "sh"],
        ["--network", "host", "--ulimit", "nofile=5:unlimited", "--best-effort", "sh"],
        ["--userns", "sh"],
    ])
    func `a task's command line submits the same task`(words: [String]) throws {
        let spec = try RunCommand.parse(words).request().checkedSpec().spec()
        let line = RunLine(SpecView(spec))
        #expect(line.words.prefix(2) == ["client", "run"])
        let again = try RunCommand.parse(Array(line.words.dropFirst(2)))
        #expect(try again.request().checkedSpec().spec() == spec, "\(line.text)")
    }

    @Test func `defaults are omitted`() {
        #expect(RunLine(SpecView(TaskSpec(command: ["ls", "-l"]))).text == "client run ls -l")
    }

    @Test(arguments: [
        ("a-b_c/d.e:f=g,h", "a-b_c/d.e:f=g,h"), ("", "''"), ("a b", "'a b'"), ("$x", "'$x'"),
        ("it's", #"'it'\''s'"#), ("ä", "'ä'"), ("*", "'*'"), ("~", "'~'"),
    ])
    func `arguments with shell syntax are quoted`(word: String, quoted: String) {
        #expect(Shell.quoted(word) == quoted)
    }
}

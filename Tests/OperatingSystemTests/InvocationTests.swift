import Foundation
import OperatingSystem
import TestSupport
import Testing

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct InvocationTests {
    /// This thread's children, zombies included.
    private var children: Set<Substring> {
        Set((Files.text("/proc/thread-self/children") ?? "").split(separator: " "))
    }

    private func shell(_ script: String) -> Invocation { Invocation(["/bin/sh", "-c", script]) }

    private func output(of program: Invocation) throws -> String {
        String(decoding: try ProgramResult(of: program).output, as: UTF8.self)
    }

    @Test func `output, errors and code come back, and no zombie stays`() throws {
        let result = try ProgramResult(of: shell("cat; printf $$; echo a >&2; echo b >&2; exit 3"))
        #expect(result.code == 3 && result.errors == ["a", "b"] && result.exceeded == nil)
        #expect(!Files.exists("/proc/\(String(decoding: result.output, as: UTF8.self))"))
    }

    @Test(arguments: ["exec sleep 1000", "exec sleep 1000 >&- 2>&-"])
    func `a program is killed and reaped when its time is up`(script: String) throws {
        let before = children
        let result = try ProgramResult(
            of: shell(script), within: .milliseconds(100), sizeBytesMax: 9)
        #expect(result.exceeded == .time && result.end.signal == SIGKILL)
        #expect(children.isSubset(of: before))
    }

    @Test(arguments: [
        ("exec yes", true), ("exec yes >&2", true), ("echo 1234", true), ("echo 123", false),
    ])
    func `each stream is bounded`(script: String, isTooMuch: Bool) throws {
        let result = try ProgramResult(of: shell(script), within: patience, sizeBytesMax: 4)
        #expect(result.exceeded == (isTooMuch ? .output : nil))
        #expect(result.output.count <= 5)
    }

    @Test(arguments: [
        ("/no/such/program", ENOENT), ("no-such-program", ENOENT), ("passwd", EACCES),
    ])
    func `a program that cannot start is an error, and leaves no zombie`(name: String, code: Int32)
    {
        let before = children
        var program = Invocation([name])
        program.searchPath = Array("/etc:/no/such/folder".utf8)
        let error = #expect(throws: SystemError.self) { try program.start() }
        #expect(error?.description == "could not start \(name): \(errorText(code))")
        #expect(children.isSubset(of: before))
    }

    @Test func `a program gets its folder, variables, limits and process ID`() throws {
        var program = Invocation(searching: [
            "sh", "-c", "echo $PWD $A$HOME $((ID-$$)) $(ulimit -n)",
        ])
        (program.directory, program.environment) = ("/usr", [Array("A=b".utf8)])
        program.processIDVariable = "ID"
        program.softLimits = [(Int32(RLIMIT_NOFILE.rawValue), 77)]
        #expect(try output(of: program) == "/usr b 0 77\n")
    }

    @Test func `a helper leads a session, and has only its own descriptors`() throws {
        let inherited = try #require(Descriptor(open("/dev/null", O_RDONLY)))
        var helper = Invocation(helper: "/bin/sh", ["-c", "ls /proc/$$/fd; true"])
        helper.extra = inherited
        #expect(try output(of: helper) == "0\n1\n2\n3\n")
        let child = try Invocation(helper: "/bin/sleep", ["1000"]).start()
        #expect(getsid(child.id) == child.id && !child.hasEnded())
        #expect(child.stop(with: SIGTERM).code == 143)
    }

    @Test func `a program can ignore SIGINT and still die with its parent thread`() async throws {
        let child: Child = try await withCheckedThrowingContinuation { started in
            Thread.detachNewThread {
                var program = Invocation(["/bin/sleep", "1000"])
                (program.ignoredSignals, program.parentDeathSignal) = (.terminating, SIGALRM)
                let result = Result { try program.start() }
                if let child = try? result.get() { kill(child.id, SIGINT) }
                started.resume(with: result)
            }
        }
        #expect(child.wait(until: .now + patience)?.signal == SIGALRM)
    }
}

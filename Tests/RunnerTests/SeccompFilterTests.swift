import TestSupport
import Testing

@testable import Runner

/// Tests the seccomp filter, which is compiled once and shared by many tasks.
@Suite struct SeccompFilterTests {
    typealias Rule = OCIConfiguration.SystemCallRule
    typealias Condition = OCIConfiguration.ArgumentCondition

    private func filter(_ rules: [Rule], action: String = "SCMP_ACT_ERRNO") -> [UInt8]? {
        SeccompFilter(
            .init(defaultAction: action, defaultErrnoRet: 38, architectures: [], syscalls: rules))?
            .program
    }

    private func rule(_ name: String, _ arguments: [Condition] = []) -> Rule {
        Rule(names: [name], action: "SCMP_ACT_ALLOW", args: arguments)
    }

    @Test(.needs(RunnerConfiguration.seccompProfileUsual))
    func `the default profile compiles deterministically`() throws {
        let profile = try SeccompProfile(path: RunnerConfiguration.seccompProfileUsual)
        let rights = profile.rights(for: ["CAP_CHOWN"])
        let first = try #require(SeccompFilter(rights.rules))
        #expect(rights.compiled != nil)
        #expect(first.program == SeccompFilter(rights.rules)?.program)
        #expect(first.program.count.isMultiple(of: 8))
        let more = try #require(
            SeccompFilter(profile.rights(for: ["CAP_CHOWN", "CAP_SYS_ADMIN"]).rules))
        #expect(first.program != more.program)
    }

    @Test func `a condition changes the program, and an unknown syscall does not`() throws {
        let plain = try #require(filter([rule("read")]))
        #expect(filter([rule("read"), rule("no_such_call")]) == plain)
        let condition = Condition(index: 0, value: 3, op: "SCMP_CMP_EQ")
        let conditional = try #require(filter([rule("read", [condition])]))
        #expect(conditional != plain)
    }

    @Test func `what can't be expressed is left to the runtime`() {
        let odd = [
            Condition(index: 0, value: 3, op: "SCMP_CMP_SOMEHOW"),
            Condition(index: 6, value: 3, op: "SCMP_CMP_EQ"),
        ]
        for condition in odd { #expect(filter([rule("read", [condition])]) == nil) }
        let twice = Condition(index: 0, value: 3, op: "SCMP_CMP_NE")
        #expect(filter([rule("read", [twice, twice])]) == nil)
        #expect(filter([], action: "SCMP_ACT_TRACE") == nil)
        #expect(filter([Rule(names: ["read"], action: "SCMP_ACT_NOTIFY")]) == nil)
    }
}

import Model
import TestSupport
import Testing

@testable import Lock

/// For every rule of the lock, a scripted schedule fails when the rule is turned off.
///
/// `Docs/Internals/Safety.md` lists the rules.
@Suite struct RuleScheduleTests {
    @Test(.slow, arguments: LockMutation.allCases)
    func `a rule holds in its schedule, and the schedule notices when it is broken`(
        rule: LockMutation
    ) {
        #expect(RuleSchedules(rule: rule, isBroken: false).play() == [])
        let problems = RuleSchedules(rule: rule, isBroken: true).play()
        #expect(!problems.isEmpty, "without the rule against \(rule) nothing goes wrong")
    }

    @Test(arguments: RuleSchedules.Copy.allCases)
    func `a cut-off holder keeps its task, whatever its duplicate requests`(
        copy: RuleSchedules.Copy
    ) {
        #expect(RuleSchedules(rule: .freesForCopies, isBroken: false).copy(copy) == [])
        #expect(RuleSchedules(rule: .freesForCopies, isBroken: true).copy(copy) != [])
    }

    @Test func `entries that only a restored leader and one slow voter had are not lost`() {
        #expect(RuleSchedules(rule: .leadsBehind, isBroken: false).rolledBackLeader() == [])
        #expect(RuleSchedules(rule: .leadsBehind, isBroken: true).rolledBackLeader() != [])
    }

    @Test func `two machines of one golden image never run a task at the same time`() {
        #expect(RuleSchedules(rule: .freesAtOpening, isBroken: false).goldenImage() == [])
        #expect(RuleSchedules(rule: .freesAtOpening, isBroken: true).goldenImage() != [])
    }
}

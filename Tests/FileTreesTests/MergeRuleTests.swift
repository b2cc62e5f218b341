import Testing

@testable import FileTrees

/// The rule as a table, without any file.
@Suite struct MergeRuleTests {
    enum Flag: Sendable {
        case changed, protected, forced, input, repeated
        case followsDatabase, otherKind, knownKind, emptyPartial, bringsRows, git
        case equal, setInUse, unsentJournal, staleCompanions, displacesJournals, open, diverged,
            echo
        case asSent, othersResult, addsUp, excluded, spared
    }

    /// Notes which costly facts the rule asks for.
    final class Facts: MergeFacts {
        let local: Standing
        private(set) var asked: Set<Flag> = []
        private let flags: Set<Flag>

        init(_ origin: Standing.Origin, _ flags: Set<Flag>) {
            self.flags = flags
            local = Standing(
                origin, hasChanged: flags.contains(.changed),
                isProtected: flags.contains(.protected),
                isForced: flags.contains(.forced))
        }

        var work: TaskWork {
            flags.contains(.input) ? .input : flags.contains(.repeated) ? .repeated : .written
        }
        var followsDatabase: Bool { flags.contains(.followsDatabase) }
        var kindClash: MergeConflict.Reason? { flags.contains(.otherKind) ? .differentKind : nil }
        var mayChangeKind: Bool { flags.contains(.knownKind) }
        var isEmptyPartial: Bool { flags.contains(.emptyPartial) }
        var bringsRows: Bool { flags.contains(.bringsRows) }
        var hasChangedGit: Bool { flags.contains(.git) }
        func isEqual() -> Bool { ask(.equal) }
        var isSetInUse: Bool { ask(.setInUse) }
        var isUnsentJournal: Bool { ask(.unsentJournal) }
        var hasStaleCompanions: Bool { ask(.staleCompanions) }
        var displacesJournals: Bool { ask(.displacesJournals) }
        var isOpenForWriting: Bool { ask(.open) }
        var isEcho: Bool { flags.contains(.echo) }
        var hasDiverged: Bool { ask(.diverged) }
        var isOthersResult: Bool { flags.contains(.othersResult) }
        var isAsSent: Bool { ask(.asSent) }
        var addsUp: Bool { ask(.addsUp) }
        var sparing: Sparing? {
            flags.contains(.spared) ? .all : flags.contains(.excluded) ? .unsent : nil
        }

        private func ask(_ flag: Flag) -> Bool {
            asked.insert(flag)
            return flags.contains(flag)
        }
    }

    struct Row: Sendable, CustomTestStringConvertible {
        let origin: Standing.Origin
        let flags: [Flag]
        let action: MergeRule.Action

        init(_ origin: Standing.Origin, _ flags: [Flag], _ action: MergeRule.Action) {
            (self.origin, self.flags, self.action) = (origin, flags, action)
        }

        var testDescription: String { "\(origin) \(flags.map { "\($0)" })" }
    }

    private static let histories = [
        Row(.absent, [], .write), Row(.absent, [.input], .write),
        Row(.upload, [], .write), Row(.download, [], .write),
        Row(.upload, [.protected], .backUpAndWrite(.history)),
        Row(.user, [], .backUpAndWrite(.history)),
        Row(.user, [.changed], .saveBeside(.changedLocally)),
        Row(.download, [.changed], .saveBeside(.changedLocally)),
        Row(.user, [.changed, .forced], .backUpAndWrite(.history)),
        Row(.user, [.changed, .input], .stay), Row(.user, [.changed, .repeated], .stay),
        Row(.thisAttempt, [.changed], .write), Row(.ancestor, [.changed], .write),
        Row(.otherAttempt, [.changed], .backUpAndWrite(.history)),
        Row(.sibling, [.changed, .forced], .saveBeside(.changedLocally)),
        Row(.laterStep, [.changed], .backUpResult),
        Row(.user, [.changed, .asSent], .write),
        Row(.user, [.changed, .asSent, .protected], .backUpAndWrite(.history)),
        Row(.sibling, [.changed, .asSent], .saveBeside(.changedLocally)),
        Row(.upload, [.equal], .adopt), Row(.upload, [.equal, .input], .confirm),
        Row(.user, [.changed, .equal], .confirm), Row(.laterStep, [.changed, .equal], .confirm),
        Row(.upload, [.otherKind, .knownKind], .write),
        Row(.user, [.otherKind, .forced], .saveBeside(.differentKind)),
        Row(.upload, [.otherKind, .knownKind, .input], .stay),
    ]
    private static let obstacles = [
        Row(.upload, [.open], .saveBeside(.openForWriting)), Row(.upload, [.open, .input], .stay),
        Row(.upload, [.open, .forced], .write), Row(.thisAttempt, [.open], .write),
        Row(.upload, [.setInUse, .forced], .saveBeside(.setInUse)),
        Row(.absent, [.setInUse], .saveBeside(.setInUse)),
        Row(.absent, [.setInUse, .repeated], .stay),
        Row(.absent, [.followsDatabase], .saveBeside(.setInUse)),
        Row(.download, [.unsentJournal], .saveBeside(.unsentJournal)),
        Row(.download, [.unsentJournal, .bringsRows], .backUpAndWrite(.history)),
        Row(.upload, [.staleCompanions], .backUpAndWrite(.history)),
        Row(.upload, [.equal, .displacesJournals, .staleCompanions], .backUpAndWrite(.history)),
        Row(.upload, [.emptyPartial], .saveBeside(.emptyPartial)),
        Row(.upload, [.emptyPartial, .forced], .write),
        Row(.upload, [.echo], .stay), Row(.absent, [.echo], .stay),
        Row(.upload, [.git], .backUpAndWrite(.git)), Row(.ancestor, [.git], .backUpAndWrite(.git)),
        Row(.thisAttempt, [.git], .write), Row(.absent, [.git], .write),
        Row(.upload, [.git, .equal], .adopt),
        Row(.user, [.git, .changed], .saveBeside(.changedLocally)),
        Row(.ancestor, [.changed, .diverged], .backUpAndWrite(.diverged)),
        Row(.sibling, [.changed, .othersResult, .addsUp], .addUp),
        Row(.download, [.changed, .othersResult, .addsUp, .equal], .addUp),
        Row(.download, [.changed, .othersResult, .addsUp, .forced], .backUpAndWrite(.history)),
        Row(.user, [.changed, .addsUp], .saveBeside(.changedLocally)),
        Row(.user, [.excluded], .withhold(.unsent)), Row(.user, [.excluded, .equal], .adopt),
        Row(.user, [.spared, .changed], .withhold(.all)), Row(.user, [.spared, .equal], .confirm),
        Row(.user, [.spared, .otherKind], .withhold(.all)),
        Row(.absent, [.spared], .withhold(.all)),
    ]

    @Test(arguments: histories + obstacles)
    func `the facts alone decide`(row: Row) throws {
        #expect(try MergeRule.action(for: Facts(row.origin, Set(row.flags))) == row.action)
    }

    @Test func `a costly fact is asked for only if it matters`() throws {
        func asked(_ origin: Standing.Origin, _ flags: Set<Flag>) throws -> Set<Flag> {
            let facts = Facts(origin, flags)
            _ = try MergeRule.action(for: facts)
            return facts.asked
        }
        #expect(try asked(.user, [.changed, .input]).isEmpty)
        #expect(try asked(.user, [.changed]) == [.equal, .asSent])
        #expect(try asked(.absent, []) == [.setInUse])
        #expect(try asked(.upload, [.equal]) == [.equal, .displacesJournals])
    }

    @Test(arguments: [
        (".git/HEAD", true), (".git/refs/heads/logs/x", true), (".git/refs/stash", true),
        (".git/modules/lib/HEAD", true), (".git/magpie-1/refs/heads/main", true),
        (".git/reftable/tables.list", true), (".git/logs/HEAD", false), (".git/ORIG_HEAD", false),
        (".git/logs/refs/stash", false), (".git/refs/remotes/origin/HEAD", false),
        (".git/index", false),
        (".git/refs/tags/v1", false), (".git/refs/heads", false), ("clone/.git/HEAD", false),
    ])
    func `only HEAD, branches and the stash are Git's state`(path: String, isState: Bool) throws {
        #expect(try TreePath(path).isGitState == isState)
    }
}

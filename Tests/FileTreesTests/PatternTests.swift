import Model
import TestSupport
import Testing

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct PatternTests {
    private let scratch: Scratch
    private let store = TestStore()

    init() throws {
        scratch = try Scratch()
    }

    private func uploaded(_ folder: String) throws -> Set<String> {
        let source = PackSource(path: scratch[folder], usesIgnoreRules: true)
        let entries = try store.entries(TreePacker.pack([source], into: store))
        return Set(
            entries.filter { $0.kind != .folder }.map {
                String(String.UnicodeScalarView($0.path.bytes.map { Unicode.Scalar($0) }))
            })
    }

    private static let git = "HOME=/nowhere XDG_CONFIG_HOME= GIT_CONFIG_NOSYSTEM=1 git"

    private func listedByGit(_ folder: String) throws -> Set<String> {
        let list = try scratch.shell("cd \(folder); \(Self.git) ls-files -zo --exclude-standard")
        return Set(list.split(separator: "\0").map(String.init))
    }

    private static let rules = [
        "*.o", "/a.o", "d/", "d", "/d/e", "e/", "d/*", "d/**", "**/e", "**/e/f", "d/**/f", "**",
        "*",
        "d/**/", "*/f", "/*/", "d/***/f", "a**o", "**o", "?.o", "??.o", "[ab].?", "[!a].o",
        "[^a].o",
        "[a-c].*", "[c-a].*", "[]-]", "[a-]", #"[\]]"#, "[[:upper:][:digit:]]*", "[[:punct:]]",
        "[[:bogus:]]", "[[:a]*", "[a", "d[/]f", #"d\/f"#, "#c", "\\#c", #"\!n"#, #"\*"#, "s ",
        #"s\ "#,
        #"s\  "#, #"f\"#, " f", "/", "!", "d//f", "link/", "link", "*.o\n!a.o", "!a.o\n*.o",
        "d/\n!d/f", "d/*\n!d/f", "*\n!*/\n!*.c", "/*\n!/d\n/d/*\n!/d/e", "a.o\r\nb.c\r\n",
        "\u{FEFF}a.o", "!*.x", "!*.y",
    ]

    @Test func `ignore rules leave out what Git leaves out`() throws {
        try scratch.shell(
            #"""
            \#(Self.git) init -q --template= repo; mkdir -p repo/{.git/info,sub} one/{d/e,e,g/d}
            echo '*.x' > repo/.git/info/exclude; printf '*.y\n/sub/1/f\n' > repo/.gitignore
            cd one; touch {.,d,d/e,g/d}/{a.o,b.c,f} e/f é.o B 7 ] - a s 's ' '#c' '!n' '*' p.x p.y
            ln -s d link; for i in $(seq 0 \#(Self.rules.count - 1)); do cp -a . ../repo/sub/$i; done
            """#)
        for (index, rule) in Self.rules.enumerated() {
            try scratch.write(rule.utf8, to: "repo/sub/\(index)/.gitignore")
        }
        for folder in ["repo", "repo/sub/1"] {
            let (ours, theirs) = try (uploaded(folder), listedByGit(folder))
            let difference = ours.symmetricDifference(theirs).sorted()
            #expect(difference == [])
            #expect(theirs.count > 20)
        }
    }

    @Test func `.magpieignore overrides Git, and a folder that is named is sent`() throws {
        try scratch.shell(
            #"""
            mkdir -p .git/worktrees/w .git/info build module/.git tree; echo x > .git/info/exclude
            printf '*.o\nbuild\n.*ignore\n' > .gitignore; printf '!keep.o\n*.big\ntree\n' > .magpieignore
            echo ../.. > .git/worktrees/w/commondir; echo 'gitdir: ../.git/worktrees/w' > tree/.git
            touch a.o keep.o a.big build/b.o module/{m.o,m.big} tree/{x,y}
            """#)
        #expect(try uploaded(".") == ["keep.o", "module/m.o"])
        #expect(try uploaded("build") == ["b.o"])
        #expect(try uploaded("tree") == ["y"])
    }

    @Test(arguments: [
        ("out/*.csv", "out out/.h.csv out/a.csv"), ("*.csv", "é.csv"), ("?.csv", "é.csv"),
        ("**/b.csv", "out out/deep out/deep/b.csv"),
        ("/work/./out/[b-d]*", "out out/deep out/deep/b.csv"),
        ("e*/", "empty"), ("e*", "e1 empty"), ("out/deep/**", "out out/deep out/deep/b.csv"),
        ("link/*", ""), ("empty/*", ""), ("a.csv", ""),
    ])
    func `a download pattern selects its matches and their parents`(
        pattern: String, expected: String
    ) throws {
        try scratch.shell(
            "mkdir -p out/deep empty; touch e1 é.csv out/{a,.h,deep/b}.csv; ln -s out link")
        let globs = try DownloadGlobs([pattern, "absent"])
        let result = try store.pack(scratch.path) { $0.selection = .matching(globs) }
        #expect(try store.paths(result) == expected)
        let manifest = try TreeManifest(root: result.tree.digest, from: store)
        let unmatched = try globs.unmatched(in: manifest, from: store)
        #expect(unmatched == (expected.isEmpty ? [pattern, "absent"] : ["absent"]))
    }

    @Test(arguments: [
        "", "..", "a/../b", "/etc/passwd", "/workshop", "/work/..", "[a", "a\\", "a\0",
    ])
    func `a bad download pattern is refused`(pattern: String) {
        #expect(failure { try DownloadGlobs([pattern]) } == .invalidPath)
    }

    @Test func `matching does not take exponential time`() throws {
        let globs = try DownloadGlobs([
            String(repeating: "*a", count: 60) + "b*", String(repeating: "**/a/", count: 60) + "b",
        ])
        for unit in ["a", "a/"] {
            #expect(
                try !globs.matches(TreePath(String(repeating: unit, count: 200)), isFolder: true))
        }
    }
}

import Glibc
import TestSupport
import Testing

@testable import FileTrees

/// Compares the files that `--here` uploads with Git's own list.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct GitListTests {
    private let git: GitScratch

    init() throws {
        git = try GitScratch()
    }

    private func sent(_ folder: String, _ variables: [String: String] = [:]) throws -> String {
        try git.sent(folder, variables: variables).filter { !$0.hasSuffix("ignore") }
            .joined(separator: " ")
    }

    /// Writes scripts that fill folders at random.
    private struct Generator {
        private var bytes: ArraySlice<UInt8>

        private static let folders = [".", ".", "log", "src", "src/build", "build", "'a b'/é"]
        private static let names = [
            "logic.py", "a.log", "a.o", ".env", "configure", "x", "-n", "'*'", "'q\"\\'",
            #"$'new\nline'"#, #"$'\xff'"#, "A.O",
        ]
        private static let rules = [
            "log*", "*.o", ".env", "/configure", "build/", "/build", "src/*", "!*.py", "!a.o", "x",
            "**/é", "mod*", "!/src/build", "nested", "[a-z]", "*.log",
        ]

        init(seed: UInt64) { bytes = noise(4_096, seed: seed)[...] }

        mutating func pick(_ words: [String]) -> String {
            words[Int(bytes.removeFirst()) % words.count]
        }

        mutating func files() -> String {
            (0..<12).map { _ in
                let folder = pick(Self.folders)
                let path = "./\(folder)/\(pick(Self.names))"
                let make = pick(["echo 1 >", "echo 2 >", "echo 3 >", "ln -s gone"])
                return "mkdir -p \(folder); rm -f \(path); \(make) \(path)"
            }.joined(separator: "\n")
        }

        mutating func rules(in file: String? = nil) -> String {
            (0..<3).map { _ in
                let folder = pick(Self.folders)
                let place = file ?? "\(folder)/.gitignore"
                return "mkdir -p \(folder); echo '\(pick(Self.rules))' >> \(place)"
            }.joined(separator: "\n")
        }

        /// A script that adds files and ignore rules, deletes a file, and perhaps stages a change.
        mutating func edits() -> String {
            """
            \(files()); \(rules()); rm -f ./\(pick(Self.names))
            \(pick(["git add -A 2>/dev/null", "git rm -qrf --cached --ignore-unmatch log", ":"]))
            """
        }

        mutating func repository(_ name: String, submodules: [String] = []) -> String {
            let adds = submodules.map { "git submodule -q add -f ../\($0) mod-\($0); " }.joined()
            return """
                repo \(name); (cd \(name); \(adds)\(files()); save -f; \(rules()); \(files()); save
                \(rules(in: ".git/info/exclude")))
                """
        }
    }

    private func listedByGit(_ folder: String) throws -> Set<String> {
        let list = try git.shell(
            #"""
            list() {
                git -C "$1" ls-files -z --cached --others --exclude-standard |
                    while IFS= read -rd '' p; do
                        if [ -L "$1/$p" ] || [ -f "$1/$p" ]; then printf '%s\0' "$1/$p"
                        elif [ -e "$1/$p/.git" ]; then list "$1/${p%/}"; fi
                    done
            }
            cd \#(folder); list .
            """#)
        return Set(list.split(separator: "\0").map { String($0.dropFirst(2)) })
    }

    /// The random seeds; 7, 16 and 29 generate file names that differ only in case.
    private static let seeds: [UInt64] =
        getenv("MAGPIE_TEST_THOROUGH") == nil ? [1, 2, 7, 16, 29] : Array(1...30)

    @Test(arguments: seeds)
    func `generated repositories are sent as Git lists them`(seed: UInt64) throws {
        var random = Generator(seed: seed)
        try git.shell(
            """
            (cd home; \(random.rules(in: ".config/git/ignore")))
            \(random.repository("leaf")); \(random.repository("idle"))
            \(random.repository("lib", submodules: ["leaf"]))
            \(random.repository("main", submodules: ["lib", "idle"]))
            cd main; git worktree add -q ../tree; git submodule -q deinit -f mod-idle
            \(random.pick(["git config core.ignoreCase true", ":", ":"]))
            \(random.pick(["git -C ../tree sparse-checkout set src", ":"]))
            for top in . ../tree; do git -C $top submodule -q update --init --recursive mod-lib; done
            (\(random.edits())); (cd mod-lib; \(random.edits()))
            (cd mod-lib/mod-leaf; \(random.edits())); (cd ../tree/mod-lib; \(random.edits()))
            (cd ../tree; \(random.files()); \(random.rules()))
            \(random.repository("nested")); git worktree add -q inner
            mkdir -p src; touch src/tracked; git add -f src/tracked
            """)
        for folder in ["main", "main/src", "main/mod-lib", "tree", "tree/mod-lib/mod-leaf"] {
            let theirs = try listedByGit(folder)
            let ours = try git.sent(folder).filter { !$0.hasSuffix("/") }
            #expect(theirs.symmetricDifference(ours).sorted() == [], "in \(folder)")
            #expect(!theirs.isEmpty)
        }
        #expect(git.takeWarnings().allSatisfy { $0.hasPrefix("Git ignores this folder") })
    }

    @Test func `tracked files are sent, and folders unless a rule matches them`() throws {
        try git.shell(
            """
            repo r; cd r; mkdir -p empty out log/{old,x} .idea/x; touch logic.py log/kept; save
            echo 'log*' > .gitignore; printf '.env\\n.idea\\n' > ~/.config/git/ignore
            touch .env out/log.1 log/new .idea/x/y
            """)
        #expect(try sent("r") == "empty/ log/ log/kept logic.py out/")
        #expect(git.takeWarnings() == [])
        #expect(try sent("r/log") == "kept")
        #expect(git.takeWarnings().first?.contains("only its tracked files") == true)
        #expect(try sent("r/.idea") == "x/ x/y")
    }

    @Test func `the user's ignore file applies outside a repository, and without Git`() throws {
        try git.shell(
            "mkdir d; touch d/{.env,a,b}; echo .env > ~/.config/git/ignore; echo a > mine")
        #expect(try sent("d") == "a b" && sent("d", ["PATH": "/nowhere"]) == "a b")
        try git.shell("git config --global core.excludesFile '~/../mine'")
        #expect(try sent("d") == ".env b" && git.takeWarnings() == [])
    }

    @Test func `without an answer from Git the ignore files decide, with a warning`() throws {
        try git.shell("repo r; cd r; touch a.o b; save; echo '*.o' > .gitignore")
        #expect(try sent("r", ["PATH": "/nowhere"]) == "b")
        #expect(git.takeWarnings().map { $0.hasPrefix("Git is not installed") } == [true])
        try git.shell("echo broken > r/.git/index")
        #expect(try sent("r") == "b")
        #expect(git.takeWarnings().map { $0.contains("index file") } == [true])
    }

    @Test func `Git's variables name the repository of the top folder only`() throws {
        try git.shell(
            """
            repo r; cd r; mkdir d; touch a.o d/{b.o,c}; save; echo '*.o' > .gitignore; touch d/e.o
            repo n; (cd n; touch t.o u.o; git add t.o; echo '*.o' > .gitignore)
            """)
        #expect(try sent("r/d", ["GIT_DIR": git.scratch["r/.git"]]) == "b.o c")
        try git.shell("mv r/.git apart")
        let variables = ["GIT_DIR": git.scratch["apart"], "GIT_WORK_TREE": git.scratch["r"]]
        #expect(try sent("r", variables) == "a.o d/ d/b.o d/c n/ n/t.o")
    }

    @Test func `on a disk that ignores case, a tracked file is sent however it is spelled`() throws
    {
        // The `.GIT` link makes the disk look case-insensitive.
        try git.shell(
            """
            repo r; cd r; touch Name; save; git config core.ignoreCase true; mv Name name
            ln -s .git .GIT
            """)
        #expect(try sent("r") == "name")
    }

    @Test func `a repository's configuration cannot start a program`() throws {
        try git.shell("repo r; cd r; touch a; save; git config core.fsmonitor 'touch ../ran #'")
        #expect(try sent("r") == "a")
        try git.shell("[ ! -e ran ]; git -C r ls-files -o --exclude-standard; [ -e ran ]")
    }

    @Test(arguments: [
        ("", "d/ d/a src/ src/t.o"), ("!d/configure", "d/ d/a d/configure src/ src/t.o"),
        ("*.o\nd", "src/"), ("!out/x/keep", "d/ d/a out/ out/x/ out/x/keep src/ src/t.o"),
        ("/d\n/src\n!keep", "out/ out/x/ out/x/keep"), ("/d\n/src\n!out/absent", ""),
        ("/d\n/src\n!out\ny", "out/ out/b.o out/x/ out/x/keep"), ("/*\n!/src", "src/ src/t.o"),
        ("/d\n!src/", "src/ src/.env src/t.o"),
    ])
    func `.magpieignore outranks Git`(rules: String, expected: String) throws {
        try git.shell(
            """
            repo r; cd r; mkdir -p d src out/{x,y}; touch src/t.o; save
            printf '*.o\\n.env\\nout\\n' > .gitignore; printf '/configure\\n!a\\n' > d/.gitignore
            touch d/{a,configure} src/.env out/{b.o,x/keep,y/z}
            """)
        try git.scratch.write(rules.utf8, to: "r/.magpieignore")
        #expect(try sent("r") == expected)
    }

    @Test func `.magpieignore counts above the folder, in a submodule and in an ignored folder`()
        throws
    {
        try git.shell(
            """
            repo r; cd r; mkdir -p d/out; repo d/n; echo out > .gitignore; echo '*.o' > d/n/.gitignore
            printf 'big\\n!d/n/a.o\\n' > .magpieignore; echo '!k' > d/out/.magpieignore
            touch d/{big,out/{j,k},n/{big,a.o,b.o}}
            """)
        #expect(try sent("r/d") == "n/ n/a.o out/ out/k")
    }

    @Test(arguments: ["UTF-8", "UTF-16LE", "UTF-16BE", "UTF-32LE", "UTF-32BE"])
    func `.magpieignore is read in any encoding`(encoding: String) throws {
        try git.shell("mkdir d; touch d/{a,é,c}")
        for text in [#"\xef\xbb\xbfa\r\né\r\n"#, #"a\ré"#] {
            try git.shell("printf '\(text)' | iconv -f UTF-8 -t \(encoding) > d/.magpieignore")
            #expect(try sent("d") == "c")
        }
    }

    @Test func `an ignore file that cannot work is reported`() throws {
        try git.shell(
            #"mkdir d; printf '# \xe9\n\xe9' > d/.magpieignore; printf 'a\0' > d/.gitignore"#)
        _ = try sent("d")
        #expect(git.takeWarnings().map { $0.hasPrefix("line 2 of") } == [false, true])
        try git.shell(#"printf 'abc\0\0d' > d/.magpieignore"#)
        #expect(failure { try sent("d") } == .invalidPath)
    }
}

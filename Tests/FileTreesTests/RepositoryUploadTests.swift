import TestSupport
import Testing

@testable import FileTrees

/// `--here --upload .git`, for every layout that the `.git` folder can have.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct RepositoryUploadTests {
    private static let layouts = """
        mkdir local; cd local
        for name in leaf lib main; do
            repo $name; cd $name; echo $name > file
            [ -z "${inner:-}" ] || git submodule -q add ../$inner deps/$inner
            save; git tag -am tag v-$name; inner=$name; cd ..
        done
        git clone -q --bare main bare; git -C bare worktree add -q ../of-bare
        git clone -q --shared main shared; git clone -q --separate-git-dir apart.git main apart
        cd main; git worktree add -q ../tree; git worktree add -q ../sparse
        git -C ../sparse sparse-checkout set other; (cd ../tree; touch more; save)
        for top in . ../tree; do git -C $top submodule -q update --init --recursive; done
        git -C deps/lib worktree add -q ../../../of-lib; git worktree add -q inner
        echo "gitdir: $PWD/.git/modules/deps/lib" > deps/lib/.git
        git clone -q ../leaf nested; echo edit | tee -a file ../tree/deps/lib/file > new
        """

    private static let questions = """
        for entry in $(find . -name .git -prune | sort); do (
            cd "${entry%.git}"; echo "$entry"; git status --porcelain --branch; git rev-parse HEAD
            git describe --dirty; git rev-parse --show-cdup --is-inside-work-tree; git log --oneline
            git submodule status --recursive
        ) done
        """

    @Test func `Git answers in the task as it does locally`() throws {
        let git = try GitScratch()
        try git.shell(Self.layouts)
        let folders = [
            "main", "main/deps/lib", "tree", "tree/deps/lib", "sparse", "of-bare", "of-lib",
            "shared", "apart",
        ]
        let expected = try folders.map { try git.shell("cd local/\($0); \(Self.questions)") }
        let before = try git.scratch.inventory("local")
        for (index, folder) in folders.enumerated() {
            let path = git.scratch["local/\(folder)"]
            let named = PackSource(path: "\(path)/.git", destination: try TreePath(".git"))
            for (kind, top) in [git.here("local/\(folder)"), PackSource(path: path)].enumerated() {
                try git.send(
                    RepositoryUpload.completing([top, named], environment: git.environment),
                    to: "task/\(index)-\(kind)")
            }
        }
        #expect(try git.scratch.inventory("local") == before)
        try git.shell("rm -rf local")
        for (index, folder) in folders.enumerated() {
            for kind in 0...1 {
                let answers = try git.shell("cd task/\(index)-\(kind); \(Self.questions)")
                #expect(answers == expected[index], "in \(folder)")
            }
        }
        // Builds often begin with `git submodule update`.
        try git.shell(
            "for n in 0 2; do git -C task/$n-0 submodule -q update --init --recursive; done")
    }

    @Test(arguments: [0, 1] as [UInt64])
    func `the store of Git LFS goes with a project, up to its limit and without logs`(
        excessBytes: UInt64
    ) throws {
        let git = try GitScratch()
        try git.shell(
            """
            repo a; cd a/.git; mkdir -p lfs/objects lfs/logs; touch lfs/logs/1
            truncate -s \(RepositoryUpload.lfsSizeBytesMax + excessBytes) lfs/objects/1
            """)
        let rules = try #require(git.here("a").ignoreContext)
        let source = try #require(
            RepositoryUpload.source(at: git.scratch["a/.git"], to: TreePath(".git"), in: rules))
        var paths: [String] = []
        try TreePacker.forEachFile(
            of: RepositoryUpload.completing([source], environment: git.environment),
            options: PackOptions()
        ) { paths.append("\($0)") }
        #expect(
            paths.filter { $0.contains("lfs") } == (excessBytes == 0 ? [".git/lfs/objects/1"] : []))
    }

    @Test func `a .git that leads nowhere is refused`() throws {
        let scratch = try Scratch()
        try scratch.shell("echo 'gitdir: ../moved' > .git")
        let named = PackSource(path: scratch[".git"], destination: try TreePath(".git"))
        let code = failure { try RepositoryUpload.completing([named], environment: [:]) }
        #expect(code == .notFound)
    }
}

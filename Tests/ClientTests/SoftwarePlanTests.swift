import ArgumentParser
import ControlAPI
import FileTrees
import Foundation
import Model
import Testing

@testable import Client

/// A made-up home with environments; `~` stands for it in all texts.
struct FakeHome {
    private let folder: ScratchFolder
    let path: String
    var variables: [String: String]

    /// Has a project with a `.venv` on the system's shell, which stands in for a Python in `/usr`.
    init() throws {
        folder = try ScratchFolder()
        path = try #require(LocalPath(folder.path).resolved)
        variables = ["HOME": path, "PATH": "/usr/bin:/bin"]
        try write("project/train.py", "#!/usr/bin/env python")
        try venv("project/.venv")
    }

    /// Writes an executable file.
    func write(_ name: String, _ text: String = "x") throws {
        try folder.write(text.replacing("~", with: path), to: name)
        chmod("\(path)/\(name)", 0o755)
    }

    func link(_ name: String, to target: String) throws {
        let link = LocalPath("\(path)/\(name)")
        try FileManager.default.createDirectory(
            atPath: link.parent.path, withIntermediateDirectories: true)
        unlink(link.path)
        #expect(symlink(target.replacing("~", with: path), link.path) == 0)
    }

    func venv(_ name: String, on python: String = "/usr/bin/true") throws {
        try write("\(name)/pyvenv.cfg", "version = 3.12.1")
        try link("\(name)/bin/python", to: python)
        try write("\(name)/bin/pytest", "#!~/\(name)/bin/python")
    }

    mutating func activate(_ name: String, as variable: String = "VIRTUAL_ENV") {
        variables[variable] = "\(path)/\(name)"
        variables["PATH"] = "\(path)/\(name)/bin:\(variables["PATH"] ?? "")"
    }

    /// Plans a command line as `client run` does.
    func plan(_ line: String, in name: String = "project") throws -> UploadPlan {
        let words = line.replacing("~", with: path).fields(separatedBy: " ")
        let run = try RunCommand.parse(words)
        let (spec, here) = (try run.spec(), "\(path)/\(name)")
        let choice = try SoftwareChoice(run.files, for: spec, in: here, variables: variables)
        let software =
            choice.folders.isEmpty
            ? nil : try SoftwarePlan(choice, command: spec.command, variables: variables)
        var plan = try UploadPlan(run.files, for: spec, beside: software, in: here)
        plan.omittedEnvironment = choice.omitted
        return plan
    }

    func software(_ line: String, in name: String = "project") throws -> SoftwarePlan {
        try #require(try plan(line, in: name).software)
    }

    func shown(_ texts: [String]) -> [String] { texts.map { $0.replacing(path, with: "~") } }

    func places(_ plan: SoftwarePlan?) -> [String] { shown(plan?.folders.map(\.place) ?? []) }

    func links(_ plan: SoftwarePlan) -> [String] {
        shown(plan.software.links.map { "\($0.path) > \($0.target)" })
    }

    /// The files and links that sources send.
    static func files(_ sources: [PackSource]) throws -> [String] {
        var paths: [String] = []
        _ = try SourceSurvey(sources) { paths.append($0.description) }
        return paths
    }
}

/// Which installed folders a command line sends, and how they appear in the container.
@Suite struct SoftwarePlanTests {
    private var home: FakeHome

    init() throws { home = try FakeHome() }

    @Test(arguments: [
        ("--here python train.py", true), ("--here pytest", true), ("--here ./train.py", true),
        ("--here env -u A B=1 pytest", true), ("--here .venv/bin/python", true),
        ("--here --image app .venv/bin/python", true), ("--upload . --with-env true", true),
        ("--here true", false), ("--here sh -c python", false), ("python", false),
        ("--upload . python", false), ("--here --without-env python", false),
        ("--here --image app python", false), ("--here --upload .venv python", false),
        ("--here -v /srv:~ python", false),
    ])
    mutating func `the project's environment goes along when the command runs from it`(
        line: String, isSent: Bool
    ) throws {
        home.activate("project/.venv")
        #expect(home.places(try home.plan(line).software) == (isSent ? ["/work/.venv"] : []))
    }

    @Test func `an inner environment is mounted in the linked project, and sent only once`() throws
    {
        let plan = try home.plan("--here .venv/bin/python train.py")
        let software = try #require(plan.software)
        #expect(home.links(software) == ["~/project > /work"])
        #expect(software.software.searchPath == ["/work/.venv/bin"])
        #expect(software.software.systemFiles == ["/usr/bin/true"])
        #expect(software.software.architecture != nil)
        #expect(software.variables == ["VIRTUAL_ENV=/work/.venv"])
        #expect(plan.command == ["/work/.venv/bin/python", "train.py"])
        #expect(try FakeHome.files(plan.sources) == ["train.py"])
    }

    @Test func `another Python goes along, with every link on the way to it`() throws {
        try home.write("store/3.12.1/bin/python3.12")
        try home.link("store/3.12.1/bin/python3", to: "python3.12")
        try home.link("store/3.12", to: "3.12.1")
        try home.link("my pythons", to: "store")
        try home.venv("project/.venv", on: "~/my pythons/3.12/bin/python3")
        let plan = try home.software("--here --with-env true")
        #expect(home.places(plan) == ["/work/.venv", "~/store/3.12.1"])
        #expect(
            home.links(plan) == [
                "~/my pythons > ~/store", "~/project > /work", "~/store/3.12 > ~/store/3.12.1",
            ])
        #expect(plan.software.systemFiles == [])
        #expect(plan.software.searchPath == ["/work/.venv/bin"])
    }

    @Test func `a copied Python is found by its home, of which only programs are sent`() throws {
        for name in ["bin/python3.12", "lib/os.py", "share/keys"] {
            try home.write(".local/\(name)")
        }
        try home.write("copy/pyvenv.cfg", "home = ~/.local/bin\nversion = 3.12.1")
        try home.write("copy/bin/python")
        let plan = try home.software("--with ~/copy true")
        #expect(home.places(plan) == ["~/copy", "~/.local/bin", "~/.local/lib"])
    }

    @Test mutating func `an environment that is a link out of the project keeps its name`() throws {
        try home.venv("envs/a")
        try home.link("other/.venv", to: "../envs/a")
        home.activate("envs/a")
        let plan = try home.plan("--here pytest", in: "other")
        #expect(home.places(plan.software) == ["~/envs/a"])
        #expect(
            plan.software.map(home.links)?.sorted() == [
                "/work/.venv > ~/envs/a", "~/other > /work",
            ])
        #expect(try FakeHome.files(plan.sources) == [])
    }

    @Test func `editable installs are sent by their ignore files, except the project`() throws {
        let site = "project/.venv/lib/python3.12/site-packages"
        for name in ["a b/a.py", "a b/.env", "c/src/c.py", "d/d.py"] { try home.write(name) }
        try home.write("a b/.gitignore", ".env")
        for (name, source, isEditable) in [
            ("a", "a%20b", true), ("c", "c", true), ("d", "d", false),
        ] {
            try home.write(
                "\(site)/\(name).dist-info/direct_url.json",
                #"{"url": "file://~/\#(source)", "dir_info": {"editable": \#(isEditable)}}"#)
        }
        try home.write("\(site)/broken.dist-info/direct_url.json", "{")
        try home.write("\(site)/z.pth", "import os\n~/c/src\n~/project\n~/gone\n~\n")
        let plan = try home.software("--here --with-env true")
        #expect(home.places(plan) == ["/work/.venv", "~/a b", "~/c"])
        #expect(try FakeHome.files(plan.folders[1].sources) == [".gitignore", "a.py"])
        #expect(plan.warnings.count == 1, "the home itself is not sent")
    }

    @Test(arguments: [("--with-env", "project"), ("--here --with ../.venv", "project/sub")])
    func `an environment inside an editable source shares its tree`(flags: String, folder: String)
        throws
    {
        try home.write("project/.venv/lib/python3.12/site-packages/p.pth", "~/project")
        try home.write("project/.gitignore", ".venv\nsub")
        try home.write("project/sub/a")
        let plan = try home.software("\(flags) true", in: folder)
        #expect(home.places(plan) == ["~/project"])
        #expect(home.links(plan) == [])
        #expect(try FakeHome.files(plan.folders[0].sources).contains(".venv/bin/pytest"))
    }

    @Test(arguments: ["/work/model", "/work/alice/model", "/root", "/usr/src/app"])
    func `where the project cannot be a link, its environment is one`(project: String) {
        let layout = SoftwareLayout(project: project)
        #expect(
            layout.links(beside: ["\(project)/.venv", "/work/envs/b"])
                == [.init(path: "\(project)/.venv", target: "/work/.venv")])
        #expect(SoftwareLayout(project: "/work").links(beside: ["/work/.venv"]) == [])
    }

    @Test func `import hooks are relocated by whole paths`() throws {
        for name in ["project/a/x", "project2/x"] { try home.write(name) }
        let layout = SoftwareLayout(project: "\(home.path)/project")
        let text = "~/project\nM = {'a': '~/project/a', 'b': \"~/project2\"}\n"
        #expect(
            home.shown([layout.relocating(text.replacing("~", with: home.path))])
                == ["/work\nM = {'a': '/work/a', 'b': \"~/project2\"}\n"])
    }

    @Test mutating func `uv goes along alone, and installs nothing`() throws {
        for name in ["uv", "secret"] { try home.write(".local/bin/\(name)") }
        home.variables["PATH"] = "\(home.path)/.local/bin"
        #expect(try home.plan("--here uv sync").software == nil)
        let plan = try home.software("--here ~/.local/bin/uv run train.py")
        #expect(home.places(plan) == ["/work/.venv", SoftwarePlan.uvPlace])
        #expect(try FakeHome.files(plan.folders[1].sources) == ["uv"])
        #expect(plan.software.searchPath == ["/work/.venv/bin", SoftwarePlan.uvPlace])
        #expect(plan.program == "uv")
        #expect(
            Set(plan.variables).isSuperset(of: [
                "UV_NO_SYNC=1", "UV_PROJECT_ENVIRONMENT=/work/.venv",
            ]))
        try home.write(".local/bin/uv", "#!/bin/sh")
        #expect(try home.software("--here uv run train.py").warnings.count == 1)
    }

    @Test mutating func `conda is activated without the user's variables, and its stores stay`()
        throws
    {
        for name in ["condabin/conda", "bin/python", "pkgs/p", "envs/a/conda-meta/h", "envs/b/x"] {
            try home.write("conda/\(name)")
        }
        try home.write("conda/conda-meta/state", #"{"env_vars": {"SET": "1"}}"#)
        let script = "conda/etc/conda/activate.d/proj.sh"
        try home.write(
            script,
            "echo hello; export DATA=\"$CONDA_PREFIX/share\n$SECRET\" PATH=$PATH:~/conda/condabin")
        home.variables["SECRET"] = "s"
        home.activate("conda", as: "CONDA_PREFIX")
        let plan = try home.software("--with-env python")
        #expect(
            home.shown(plan.variables) == [
                "CONDA_DEFAULT_ENV=conda", "CONDA_PREFIX=~/conda", "DATA=~/conda/share\n", "SET=1",
            ])
        #expect(home.shown(plan.software.searchPath) == ["~/conda/bin", "~/conda/condabin"])
        func stored(_ plan: SoftwarePlan) throws -> [String] {
            try FakeHome.files(plan.folders[0].sources).filter { $0.contains(/^(pkgs|envs)/) }
        }
        #expect(try stored(plan) == [])
        #expect(
            try stored(home.software("--with-env --with ~/conda/envs/a x")) == [
                "envs/a/conda-meta/h"
            ])
        try home.write(script, "echo broken >&2; exit 1")
        #expect(try home.software("--with-env python").warnings.first?.contains("(broken)") == true)
    }

    @Test func `a tool is on PATH with or without a bin, and keeps its own path`() throws {
        for name in ["bwa/bin/align", "flat/sort"] { try home.write(name) }
        let plan = try home.plan("--with ../bwa/ --with ~/flat ../bwa/bin/align")
        let software = try #require(plan.software)
        #expect(home.shown(software.software.searchPath) == ["~/bwa/bin", "~/flat"])
        #expect(home.shown(plan.command) == ["~/bwa/bin/align"])
        #expect(plan.sources == [] && software.variables == [])
    }

    @Test(arguments: [
        ("--with absent x", "No such file"), ("--with train.py x", "not a folder"),
        ("--here --with . x", "sent as /work"), ("--with /usr x", "needs its own /usr"),
        ("--with / x", "not an absolute path below"), ("--with ~/a:b x", "cannot be on PATH"),
        ("--with ~/broken x", "is gone"), ("--with-env --without-env x", "omit one"),
        ("--here --with-env --upload .venv/bin x", "omit the --upload"),
    ])
    func `what cannot work is refused`(line: String, cause: String) throws {
        try home.write("a:b/x")
        try home.venv("broken", on: "~/removed/bin/python")
        let error = #expect(throws: (any Error).self) { try home.plan(line) }
        #expect(error.map { "\($0)" }?.contains(cause) == true)
    }

    @Test(arguments: [
        ("--here python", 1, "--with-env --upload data --upload kept"),
        ("--here cat kept/a", 1, "--upload kept --upload data"),
        ("--here --upload data --upload kept make", 2, "--with-env"), ("pytest", 127, "--with-env"),
        ("--here --upload data --upload kept --without-env python", 1, nil), ("false", 1, nil),
        ("--image app python", 1, nil), ("--here python", 137, nil), ("--here python", 125, nil),
    ])
    mutating func `a failed task gets one line about what stayed behind`(
        line: String, code: Int32, options: String?
    ) throws {
        try home.venv("outer")
        home.activate("outer")
        for name in ["data/a", "kept/a", "kept/.gitkeep", "target/CACHEDIR.TAG", "p.egg-info/a"] {
            try home.write("project/\(name)")
        }
        try home.write("project/.gitignore", ".venv\ndata\nkept/*\n!.gitkeep\ntarget\n*.egg-info")
        let plan = try home.plan(line)
        var task = TaskView(id: "t", state: "failed", command: plan.command, submitted: "t")
        task.exitCode = code
        let hint = LeftBehind(environment: plan.omittedEnvironment, sources: plan.sources)
            .hint(for: task)
        #expect(hint?.components(separatedBy: "add: ").last == options)
    }
}

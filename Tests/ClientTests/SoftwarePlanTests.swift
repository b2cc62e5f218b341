import ArgumentParser
import ControlAPI
import FileTrees
import Foundation
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import Slurm
@testable import Submission
@testable import Workspace

/// Which installed folders a command line sends, and how they appear in the container.
@Suite(
    .sharesCore, .timeLimit(.minutes(30)),
    .enabled(if: !FakeHome.python.isEmpty, "needs /usr/bin/python3"))
struct SoftwarePlanTests {
    private var home: FakeHome

    init() throws { home = try FakeHome() }

    @Test(arguments: [
        ("--here python train.py", true), ("--here pytest", true), ("--here ./train.py", true),
        ("--here env -u A B=1 pytest", true), ("--here .venv/bin/python", true),
        ("--here --image app .venv/bin/python", true), ("--upload . --with-env true", true),
        ("--here sh -c cd+.;pytest", true), ("--here mpirun -n 2 ./train.py", true),
        ("--here ./job.sh", true), ("--here make", true), ("--here sh -c ./job.sh", true),
        ("--here true", false), ("--here sh other.sh", true), ("--here echo python", false),
        ("--here find . -exec python3 {} ;", true), ("--here timeout 5 true", false),
        ("python", false),
        ("--upload . python", false), ("--here --without-env python", false),
        ("--here --image app python", false), ("--here --upload .venv python", false),
        ("--here -v /srv:~ python", false),
    ])
    mutating func `the project's environment goes along when the command runs from it`(
        line: String, isSent: Bool
    ) async throws {
        home.activate("project/.venv")
        try home.write("project/job.sh", "#!/bin/sh\n\"${PYTHON:-python}\" x")
        try home.write("project/other.sh", "# no python\necho")
        try home.write("project/Makefile", "all:\n\t@pytest")
        for name in ["mpirun", "make"] { try home.write("bin/\(name)") }
        home.variables["PATH"]? += ":~/bin"
        #expect(home.places(try await home.plan(line).software) == (isSent ? ["/work/.venv"] : []))
    }

    @Test func `an inner environment is mounted in the linked project, and sent only once`()
        async throws
    {
        let plan = try await home.plan("--here .venv/bin/python train.py")
        let software = try #require(plan.software)
        #expect(home.links(software) == ["~/project > /work"])
        #expect(software.software.searchPath == ["/work/.venv/bin"])
        #expect(software.software.systemFiles == [FakeHome.python])
        #expect(software.software.architecture != nil)
        #expect(software.variables == ["VIRTUAL_ENV=/work/.venv"])
        #expect(plan.command == ["/work/.venv/bin/python", "train.py"])
        #expect(try FakeHome.files(plan.sources) == ["train.py"])
    }

    @Test func `another Python is sent, with every link that leads to it`() async throws {
        try home.python(in: "store/3.12.1")
        try home.link("store/3.12", to: "3.12.1")
        try home.link("my pythons", to: "store")
        try home.venv("project/.venv", on: "~/my pythons/3.12/bin/python3")
        let plan = try await home.software("--here --with-env true")
        #expect(home.places(plan) == ["/work/.venv", "~/store/3.12.1"])
        #expect(
            home.links(plan) == [
                "~/my pythons > ~/store", "~/project > /work", "~/store/3.12 > ~/store/3.12.1",
            ])
        #expect(plan.software.systemFiles == [])
        #expect(plan.software.searchPath == ["/work/.venv/bin"])
    }

    @Test func `a copied Python is found by its home, of which only programs are sent`()
        async throws
    {
        try home.python(in: ".local")
        try home.write(".local/share/keys")
        try home.write("copy/pyvenv.cfg", "home = ~/.local/bin")
        try home.write("copy/bin/other")
        try home.copyPython(to: "copy/bin/python")
        let plan = try await home.software("--with ~/copy true")
        #expect(home.places(plan) == ["~/copy", "~/.local/bin", "~/.local/lib"])
    }

    @Test mutating func `an environment that is a link out of the project keeps its name`()
        async throws
    {
        try home.venv("envs/a")
        try home.link("other/.venv", to: "../envs/a")
        home.activate("envs/a")
        let plan = try await home.plan("--here pytest", in: "other")
        #expect(home.places(plan.software) == ["~/envs/a"])
        #expect(
            plan.software.map(home.links)?.sorted() == [
                "/work/.venv > ~/envs/a", "~/other > /work",
            ])
        #expect(try FakeHome.files(plan.sources) == [])
    }

    @Test func `editable installs are sent by their ignore files, except the project`() async throws
    {
        let site = FakeHome.site("project/.venv")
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
        let plan = try await home.software("--here --with-env true")
        #expect(home.places(plan) == ["/work/.venv", "~/a b", "~/c"])
        #expect(try FakeHome.files(plan.folders[1].sources) == [".gitignore", "a.py"])
        #expect(plan.warnings.count == 1, "the home itself is not sent")
    }

    @Test(arguments: [("--with-env", "project"), ("--here --with ../.venv", "project/sub")])
    func `an environment inside an editable source shares its tree`(flags: String, folder: String)
        async throws
    {
        try home.write(FakeHome.site("project/.venv") + "/p.pth", "~/project")
        try home.write("project/.gitignore", ".venv\nsub")
        try home.write("project/sub/a")
        let plan = try await home.software("\(flags) true", in: folder)
        #expect(home.places(plan) == ["~/project"])
        #expect(home.links(plan) == [])
        #expect(try FakeHome.files(plan.folders[0].sources).contains(".venv/bin/pytest"))
    }

    @Test(arguments: ["/work/model", "/work/alice/model", "/root", "/usr/src/app"])
    func `if the project cannot be a symlink, its environment is linked`(project: String) {
        let layout = SoftwareLayout(project: project)
        #expect(
            layout.links(beside: ["\(project)/.venv", "/work/envs/b"])
                == [.init(path: "\(project)/.venv", target: "/work/.venv")])
        #expect(SoftwareLayout(project: "/work").links(beside: ["/work/.venv"]) == [])
    }

    @Test func `import hooks are relocated by whole paths`() async throws {
        for name in ["project/a/x", "project2/x"] { try home.write(name) }
        let layout = SoftwareLayout(project: "\(home.path)/project")
        let text = "~/project\nM = {'a': '~/project/a', 'b': \"~/project2\"}\n"
        #expect(
            home.shown([layout.relocating(text.replacing("~", with: home.path))])
                == ["/work\nM = {'a': '/work/a', 'b': \"~/project2\"}\n"])
    }

    @Test func `only relative lines that leave the project become absolute`() async throws {
        for name in ["project/src/x", "my lib/x"] { try home.write(name) }
        let layout = SoftwareLayout(project: "\(home.path)/project")
        let kept = "../../src\n\n#/../../../../my lib\n../../../gone\nimport os\n"
        let text = layout.anchoring(
            kept + "./../../../my lib/ \r\n../../../project/src",
            in: "\(home.path)/project/env/site")
        #expect(home.shown([text]) == [kept + "~/my lib\n/work/src"])
    }

    @Test mutating func `uv is sent without its neighbours, and installs nothing`() async throws {
        for name in ["uv", "secret"] { try home.write(".local/bin/\(name)") }
        home.variables["PATH"] = "\(home.path)/.local/bin"
        #expect(try await home.plan("--here uv sync").software == nil)
        let plan = try await home.software("--here ~/.local/bin/uv run train.py")
        #expect(home.places(plan) == ["/work/.venv", SoftwarePlan.uvPlace])
        #expect(try FakeHome.files(plan.folders[1].sources) == ["uv"])
        #expect(plan.software.searchPath == ["/work/.venv/bin", SoftwarePlan.uvPlace])
        #expect(plan.program == "uv")
        #expect(
            Set(plan.variables).isSuperset(of: [
                "UV_NO_SYNC=1", "UV_PROJECT_ENVIRONMENT=/work/.venv",
            ]))
        try home.write(".local/bin/uv", "#!/bin/sh")
        #expect(try await home.software("--here uv run train.py").warnings.count == 1)
    }

    @Test mutating func `conda is activated without the user's variables, and its stores stay`()
        async throws
    {
        for name in ["condabin/conda", "bin/tool", "pkgs/p", "envs/a/conda-meta/h", "envs/b/x"] {
            try home.write("conda/\(name)")
        }
        try home.write("conda/conda-meta/state", #"{"env_vars": {"SET": "1"}}"#)
        let script = "conda/etc/conda/activate.d/proj.sh"
        try home.write(
            script,
            "echo hello; export DATA=\"$CONDA_PREFIX/share\n$SECRET\" PATH=$PATH:~/conda/condabin")
        home.variables["SECRET"] = "s"
        home.activate("conda", as: "CONDA_PREFIX")
        let plan = try await home.software("--with-env tool")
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
            try await stored(home.software("--with-env --with ~/conda/envs/a x")) == [
                "envs/a/conda-meta/h"
            ])
        try home.write(script, "echo broken >&2; exit 1")
        #expect(
            try await home.software("--with-env tool").warnings.first?.contains("(broken)") == true)
    }

    @Test func `a tool is on PATH with or without a bin, and keeps its own path`() async throws {
        for name in ["bwa/bin/align", "flat/sort"] { try home.write(name) }
        let plan = try await home.plan("--with ../bwa/ --with ~/flat ../bwa/bin/align")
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
    func `what cannot work is refused`(line: String, cause: String) async throws {
        try home.write("a:b/x")
        try home.venv("broken", on: "~/removed/bin/python")
        let error = await #expect(throws: (any Error).self) { try await home.plan(line) }
        #expect(error.map { "\($0)" }?.contains(cause) == true)
    }
}

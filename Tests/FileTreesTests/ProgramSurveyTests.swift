import FileTrees
import Model
import TestSupport
import Testing

/// Which architecture the programs of an upload have.
@Suite struct ProgramSurveyTests {
    @Test(
        arguments: [
            (["run": 183], nil, .arm64), (["lib/libz.so.1": 62], nil, .amd64),
            (["main.o": 183], nil, .arm64),
            (["data.bin": 183], nil, nil), (["run": 40], nil, nil),
            (["run": 183, "bin/tool": 62], nil, nil),
            (["run": 183, "bin/tool": 62], "run", .arm64),
            (["run": 183, "bin/tool": 62], "tool", .amd64),
            (["tool.bin": 183], "tool.bin", .arm64),
            (["a/run": 183, "b/run": 62], "run", nil),
        ] as [([String: UInt8], String?, Architecture?)])
    func `the named program decides, or else all`(
        machines: [String: UInt8], named: String?, expected: Architecture?
    ) throws {
        let scratch = try Scratch()
        _ = try scratch.shell(
            "mkdir a b bin lib; echo '#!/bin/sh' >script; : >empty; chmod +x script empty")
        for (name, machine) in machines {
            try scratch.write(
                [0x7F] + "ELF".utf8 + [UInt8](repeating: 0, count: 14) + [machine, 0], to: name)
            if !name.contains(".") { _ = try scratch.shell("chmod +x \(name)") }
        }
        let survey = try ProgramSurvey(
            of: [PackSource(path: scratch.path)],
            names: [["script"], [named ?? ""], named == nil ? [] : ["run", "tool"]])
        #expect(
            (named == nil ? survey.typicalProgram : survey.namedProgram)?.architecture == expected)
        #expect(named != nil || survey.namedProgram == nil)
    }

    @Test(
        .needs("python3"),
        arguments: [
            ("six-1.16.0-py2.py3-none-any.whl", "six.py", true),
            ("ruff-0.6.0-py3-none-manylinux_2_17_x86_64.manylinux2014_x86_64.whl", "ruff", false),
            ("tool.jar", "META-INF/MANIFEST.MF org/zip/ org/zip/Linux.class", true),
            ("tool.jar", "Main.class native/libgkl.so.1", false),
            ("tool.jar", "Main.class Linux-x86_64/ffmpeg", false),
            ("tool.war", "WEB-INF/lib/inner.jar", false), ("damaged.jar", "", false),
            ("tool.jar.sha1", "", true), ("tool.egg", "tool.py", false),
        ])
    func `a package holds a task back unless it is known to be pure`(
        name: String, members: String, isPure: Bool
    ) throws {
        let scratch = try Scratch()
        let zip = """
            import sys, zipfile
            with zipfile.ZipFile(sys.argv[1], "w") as file:
                for member in sys.argv[2:]: file.writestr(member, "")
            """
        try scratch.shell(
            members.isEmpty ? "seq 99 >\(name)" : "python3 -c '\(zip)' \(name) \(members)")
        let survey = try ProgramSurvey(of: [PackSource(path: scratch.path)], names: [])
        #expect(survey.isPortable(from: .amd64, to: .arm64) == isPure)
    }

    private func object(_ machine: UInt8) -> [UInt8] {
        [0x7F] + "ELF".utf8 + [UInt8](repeating: 0, count: 14) + [machine, 0]
    }

    @Test(
        arguments: [
            (["/": 7, "//": 30], "20", .arm64), ([:], "20", .arm64), (["/": 4], "x", nil),
        ] as [([String: Int], String, Architecture?)])
    func `a static library has the architecture of its first object`(
        tables: [String: Int], size: String, expected: Architecture?
    ) throws {
        func header(_ name: String, _ size: String) -> [UInt8] {
            let (start, end) = (String(repeating: " ", count: 48 - name.count), 10 - size.count)
            return Array("\(name)\(start)\(size)\(String(repeating: " ", count: end))`\n".utf8)
        }
        var bytes = Array("!<arch>\n".utf8)
        for (name, count) in tables {
            bytes += header(name, "\(count)") + [UInt8](repeating: 10, count: count + count % 2)
        }
        let scratch = try Scratch()
        try scratch.write(bytes + header("add.o/", size) + object(183), to: "libadd.a")
        let survey = try ProgramSurvey(of: [PackSource(path: scratch.path)], names: [])
        #expect(survey.typicalProgram?.architecture == expected)
    }

    @Test func `a merge names the compiled files that it writes`() throws {
        let (scratch, store) = (try Scratch(), TestStore())
        try scratch.shell("mkdir task here; echo '#!/bin/sh' >task/script; chmod +x task/script")
        for name in ["task/new.o", "task/data", "task/same.o", "here/same.o"] {
            try scratch.write(object(183), to: name)
        }
        var (options, found) = (MergeOptions(), [String: Architecture]())
        options.observer.compiled = { found[$0] = $1 }
        try TreeUnpacker.merge(
            try store.pack(scratch["task"]).tree.digest, from: store.blobs, into: scratch["here"],
            options: options)
        #expect(found == [scratch["here/new.o"]: .arm64])
    }
}

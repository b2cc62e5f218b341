import FileTrees
import Model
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
}

import ControlAPI
import Secrets
import Testing

@testable import Submission

/// The syntax of `--env-file`.
@Suite struct EnvironmentFileTests {
    private func read(_ bytes: [UInt8]) throws -> [String] {
        let local: [String: [UInt8]] = ["HOME": Array("/h".utf8), "BAD": [0xE9]]
        return try EnvironmentFile(TextFile(bytes: bytes), at: "f") { local[$0] }.settings
    }

    @Test(
        arguments: [
            ("A=\"x\"\nB=1  # tuned\nexport C=2\nD=x y \t", ["A=x", "B=1", "C=2", "D=x y"]),
            ("\n  # no\n\t A = b=c\n#B=1\nC=\nD= # none\nE=#1#2", ["A=b=c", "C=", "D=", "E=#1#2"]),
            ("HOME # a=b\nNONE\nexport HOME\nexport=1", ["HOME=/h", "HOME=/h", "export=1"]),
            (#"A=" x # y " # z"#, ["A= x # y "]), (#"A="\"\\\t\$HOME\d""#, ["A=\"\\\t$HOME\\d"]),
            (#"A='\n ${HOME} "\''"#, [#"A=\n ${HOME} "'"#]), (#"A=it's\n"#, [#"A=it's\n"#]),
            ("A=\"1\n\n# 2 \n3\"\nB=4", ["A=1\n\n# 2 \n3", "B=4"]),
            ("A=1\nB=${A}x$HOME/${NONE}\nC=\"${NONE:-a b}${A:-2}\"", ["A=1", "B=1x/h/", "C=a b1"]),
            ("A=pa$word$$HOME$\nB={\"a\": {}}", ["A=pa$word$$HOME$", "B={\"a\": {}}"]),
        ] as [(String, [String])])
    func `a file is read as dotenv and Compose read it, however it was saved`(
        text: String, settings: [String]
    ) throws {
        #expect(try read(Array(text.utf8)) == settings)
        let windows = "\u{FEFF}\(text)\n".replacing("\n", with: "\r\n")
        #expect(try read(Array(windows.utf8)) == settings)
    }

    @Test(
        arguments: [
            (Array("A=1\n\nB=\u{E9}\n".utf8) + [0xE9], "f:4: the line is not UTF-8"),
            (Array("A=1\n=2".utf8), "f:2: '' is not a valid variable name"),
            (Array("set A=1".utf8), "f:1: 'set A' is not a valid variable name"),
            (Array("#\nBAD".utf8), "f:2: the local value of BAD is not UTF-8"),
            (Array("\nA='x\nB=1".utf8), "f:2: the value has no closing '"),
            (Array("A=\"x\" y".utf8), "f:1: text follows the closing \""),
            (Array("A=${B:?}".utf8), "f:1: only ${NAME}"),
            (Array("A=${B".utf8), "f:1: only ${NAME}"),
        ] as [([UInt8], String)])
    func `an error names its line`(bytes: [UInt8], words: String) {
        let error = #expect(throws: InvalidInput.self) { try read(bytes) }
        #expect(error?.cause.hasPrefix(words) == true, "\(error as Any)")
    }

    @Test func `variables add no more than a file may have`() throws {
        let copies = String(repeating: "$A", count: TextFile.sizeBytesMax / 4_096)
        let text = "A=\(String(repeating: "x", count: 4_096))\nB=\(copies)\nC=1"
        #expect(try read(Array(text.utf8)).count == 3)
        #expect(throws: InvalidInput.self) { try read(Array("\(text)\nD=$C".utf8)) }
    }
}

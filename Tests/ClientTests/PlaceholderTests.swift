import ArgumentParser
import ControlAPI
import Testing

@testable import Client
@testable import Console
@testable import Submission

/// A placeholder that is meant for an array's members is replaced or refused, and no other is.
@Suite struct PlaceholderTests {
    private func spec(_ options: String, _ command: [String]) throws -> SpecView {
        let words = options.split(separator: " ").map(String.init)
        return try RunCommand.parse(["--no-project"] + words + command).request().checkedSpec()
    }

    @Test(
        arguments: [
            ("--array 1-3", ["sh", "-c", "echo {} > out/{}.txt"]),
            (
                "--array 1-3",
                ["timeout", "9", "/bin/bash", "-o", "pipefail", "-lc", "fit --seed={}"]
            ),
            ("--array 1-3", ["sh", "-c", "find . | wc -l >\"n{}\""]),
            ("--array 1-3", ["sh", "-c", "fit $0 2>log{}", "{}"]),
            ("--array 1-3", ["sh", "-c", "awk '{print}' \"in/{}.csv\""]),
            ("--array 1-3", ["python", "-c", "open('out/{}.txt', 'w')"]),
            ("--array 1-3 -e OUT=out/{}", ["fit"]), ("--each-line list", ["sh", "-c", "cat '{}'"]),
            ("--grid lr=1,2", ["fit", "--lr={LR}"]), ("--grid lr=1,2 -e RATE={LR}", ["fit"]),
            ("--grid lr=1,2", ["sh", "-c", "echo LR {lr} >{LR}.txt"]),
            ("--grid batch_size=1,2", ["fit", "{batch-size}"]),
            ("--array 1-3", ["sh", "-c", "fit --seed {} >$MAGPIE_ARRAY_INDEX.log"]),
            ("--array 1-3", ["sh", "-c", "fit --seed \"{}\""]),
            ("--each-line list", ["sh", "-c", "echo \"doing {}\""]),
            ("--grid lr=1,2 --grid seed=1,2", ["fit", "--lr={lr}", "--seed={sed}"]),
            ("--grid lr=1,2", ["fit", "--lr", "{rate}"]), ("--grid lr=1,2", ["fit", "{lrr}"]),
            ("--grid lr=1,2", ["fit", "{rate}"]), ("--grid lr=1,2", ["fit", "{}"]),
        ] as [(String, [String])])
    func `members that would all get the braces are refused`(options: String, command: [String]) {
        let failure = #expect(throws: ClientFailure.self) { try spec(options, command) }
        #expect(failure?.message.contains("is not replaced") == true)
    }

    @Test(arguments: [
        ("cat {}", #"write "$MAGPIE_ENTRY" in its place"#),
        ("cat '{}'", #"write "${MAGPIE_ENTRY}" for that word"#),
        (#"cp a "out/{}.x""#, #"write "out/${MAGPIE_ENTRY}.x" for that word"#),
    ])
    func `the cure fits the quotes of the word`(script: String, cure: String) {
        let failure = #expect(throws: ClientFailure.self) {
            try spec("--each-line list", ["sh", "-c", script])
        }
        #expect(failure?.message.contains(cure) == true)
    }

    @Test(arguments: [
        #"find . \( -name a \) -exec cp {} out/{}.bak \;"#,
        "ls | xargs -I{} sh -c 'cat {} >{}.txt'",
        #"echo "$(find . -exec cp {} {}.bak \;)" ${VAR} ${VAR:-{}}"#, "awk 'BEGIN{} {}' in",
        #"echo '{"a":{}}'; curl -d '{}'; echo {} >empty.json; jq {} in"#, #"echo \{\} # {}"#,
        #"python -c "d = {}; print(f'{d}', '{}.txt'.format(1), {}.keys())""#,
        "python <<END\nd = {}\nEND", "fit --pattern f_{}.png $MAGPIE_ARRAY_INDEX",
    ])
    func `a script keeps the braces of its own programs`(script: String) throws {
        #expect(try spec("--array 1-3", ["sh", "-c", script]).replaceInWords == nil)
    }

    @Test(
        arguments: [
            ("--array 1-3", ["find", ".", "-exec", "cp", "{}", "out/{}.bak", ";"]),
            ("--array 1-3", ["xargs", "-I{}", "sh", "-c", "cat {} >{}.txt"]),
            ("--array 1-3", ["python", "-c", "print({}, 'out/{}.txt'.format(1))"]),
            ("--array 1-3", ["awk", "BEGIN{}"]), ("--array 1-3", ["fit", #"{"a":{}}"#]),
            ("--grid lr=1,2", ["python", "-c", "LR = {lr}; print(f'{LR}', {})"]),
            ("--grid lr=1,2", ["sh", "-c", "echo ${LR} | awk '{print}'"]),
            ("--grid lr=1,2", ["fit", "--lr={lr}", "--name={epoch}"]),
            ("--name plain", ["sh", "-c", "echo {} >{}"]),
        ] as [(String, [String])])
    func `a command keeps the braces of its own programs`(options: String, command: [String]) throws
    {
        let spec = try spec(options, command)
        #expect(spec.replaceInWords == nil && spec.indexArgument == nil)
    }

    @Test(arguments: [
        ["fit", "out/{}.txt"], ["fit", "{}", "results/client"], ["awk", "-v", "n={}", "{print n}"],
        ["bash", "fit.sh", "-c", "{}.yml"],
    ])
    func `other words get the index`(command: [String]) throws {
        #expect(try spec("--array 1-3", command).indexArgument == true)
    }
}

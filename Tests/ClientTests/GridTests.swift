import Model
import Testing

@testable import Submission

@Suite struct GridTests {
    @Test(arguments: [
        ("0.10,1e-3,007,true", ["0.10", "1e-3", "007", "true"]), ("1-3,9", ["1", "2", "3", "9"]),
        ("08-10", ["08", "09", "10"]), ("0-25:10", ["0", "10", "20"]),
        ("-1,64-32", ["-1", "64-32"]),
        (#"32\-64,a\,b,\d"#, ["32-64", "a,b", #"\d"#]),
        ("2024-01-05,a=b c", ["2024-01-05", "a=b c"]),
    ])
    func `values stay text, except rising ranges`(text: String, values: [String]) throws {
        let grid = try Grid(["x=\(text)"])
        #expect((1...UInt32(grid.count)).flatMap(grid.values) == values)
    }

    @Test(arguments: [
        ("[64,64],[128,128]", ["[64,64]", "[128,128]"]), ("(1, 2),3-4", ["(1, 2)", "3", "4"]),
        (#"{"a":[1,2],"b":"]"},{}"#, [#"{"a":[1,2],"b":"]"}"#, "{}"]),
        (#"'a,b',"c,d""#, ["'a,b'", #""c,d""#]), ("[0,1),[1,2]", ["[0,1)", "[1,2]"]),
        (#"[1\,2],[3,4]"#, ["[1,2]", "[3,4]"]), ("don't,can't", ["don't", "can't"]),
        (#"5",6""#, [#"5""#, #"6""#]), (#"\(,\)"#, [#"\("#, #"\)"#]), (":),:(", [":)", ":("]),
    ])
    func `a typed comma in brackets or quotes is part of its value`(text: String, values: [String])
        throws
    {
        let typed = GridValues("x=\(text)")
        let grid = try Grid([typed.setting])
        #expect((1...UInt32(grid.count)).flatMap(grid.values) == values && typed.notice == nil)
        #expect(GridValues(typed.setting).setting == typed.setting, "status prints it for pasting")
    }

    @Test func `a bracket that stays open is text, and is reported`() {
        let typed = GridValues("x=[1,2],[3,4")
        #expect(typed.setting == #"x=[1\,2],[3,4"# && typed.notice?.contains("'['") == true)
    }

    @Test func `the last list varies fastest`() throws {
        let grid = try Grid(["a=x,y", "b=1-2"])
        #expect((0...5).map(grid.text) == [nil, "a=x b=1", "a=x b=2", "a=y b=1", "a=y b=2", nil])
    }

    @Test(arguments: [
        ["a"], ["=1"], ["a b=1"], ["a="], ["a=1,"], ["a=1", "a=2"], ["a=0-1000000"],
        ["a=1-1000", "b=1-999999999999"], (0...Grid.nameCountMax).map { "a\($0)=1" },
    ])
    func `a malformed or oversized grid is refused`(settings: [String]) {
        #expect(throws: Grid.Invalid.self) { try Grid(settings) }
    }

    @Test func `the largest grids are accepted`() throws {
        #expect(try Grid(["a=1-1000", "b=1-1000"]).count == Grid.countMax)
        #expect(try Grid((1...Grid.nameCountMax).map { "a\($0)=1" }).count == 1)
    }
}

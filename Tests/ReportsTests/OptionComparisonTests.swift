import Gossip
import Model
import Testing

@testable import Cluster
@testable import Reports

/// How `health` compares the options that nodes advertise in their metadata.
@Suite struct OptionComparisonTests {
    private func node(
        _ name: String, _ values: [NodeOptions.Name: String] = [:],
        _ change: (inout NodeConfiguration) -> Void = { _ in }
    ) throws -> NodeMetadata {
        var configuration = NodeConfiguration(
            name: name, advertise: PeerAddress(ip: [127, 0, 0, 1], port: 1), capacity: .zero)
        configuration.options = values.reduce(into: NodeOptions()) { $0[$1.key] = $1.value }
        change(&configuration)
        return try NodeMetadata(decoding: configuration.metadata.encoded)
    }

    private func messages(_ nodes: NodeMetadata...) -> [String] {
        OptionComparison(nodes: nodes).findings.map(\.message)
    }

    @Test(arguments: NodeOptions.Name.allCases)
    func `a note names the option and the node that lacks it`(name: NodeOptions.Name) throws {
        let nodes = try [node("a"), node("b", [name: "x"]), node("c", [name: "x"])]
        let findings = OptionComparison(nodes: nodes).findings
        #expect(findings.map(\.option) == [name.rawValue] && findings.map(\.nodes) == [["a"]])
        #expect(findings.first?.isFailure == false)
        #expect(messages(nodes[1], nodes[2]) == [])
    }

    @Test func `a thousand nodes take one short line`() throws {
        let nodes = try (0..<1_000).map { try node("n\($0)", $0 < 500 ? [:] : [.retain: "\($0)d"]) }
        let finding = try #require(OptionComparison(nodes: nodes).findings.first)
        let expected = """
            the nodes differ in --retain: the default on nodes n0, n1, n2 and 497 more; 500d on \
            node n500; 501d on node n501; 502d on node n502; 497 more values
            """
        #expect(finding.message == expected)
        #expect(finding.nodes.count == 500)
    }

    @Test func `a node with no room for its options differs only in what it reports`() throws {
        let (set, unset) = try (node("a", [.retain: "1d"]), node("b"))
        var silent = try node("c")
        silent.report?.options = nil
        #expect(messages(set, silent) == [])
        #expect(messages(set, unset, silent).first?.hasSuffix("not reported by node c") == true)
        silent.profile = .wan
        let expected = "the nodes differ in --profile: lan on node a; wan on node c"
        #expect(messages(set, silent) == [expected])
    }

    @Test func `a node without tasks needs no options for them`() throws {
        let nodes = try [
            node("a", [.allowVolume: "/srv", .retain: "1d"]), node("b") { $0.takesTasks = false },
        ]
        #expect(OptionComparison(nodes: nodes).findings.map(\.option) == ["retain"])
    }

    @Test func `a rootless node is not asked for the group that it would refuse`() throws {
        let (root, rootless) = try (
            node("a", [.userGroup: "magpie"]), node("b") { $0.hasUsersToGive = false }
        )
        #expect(messages(root, rootless) == [])
        let findings = OptionComparison(nodes: [root, rootless, try node("c"), try node("d")])
            .findings
        let remedy = try #require(findings.first?.remedy)
        #expect(remedy.hasSuffix("client cluster up c d --set user-group=magpie)"))
    }

    @Test func `long values are shortened, and still compared whole`() throws {
        let full = String(repeating: "é", count: NodeOptions.valueSizeBytesMax / 2)
        #expect(try node("a", [.rootfs: full]).report?.options?[.rootfs] == full)
        let first = try node("a", [.rootfs: full + "1"])
        #expect(messages(first, try node("b", [.rootfs: full + "1"])) == [])
        #expect(messages(first, try node("b", [.rootfs: full + "2"])).count == 1)
    }

    @Test func `options never displace scheduling data from the metadata`() throws {
        let value = String(repeating: "v", count: NodeOptions.valueSizeBytesMax)
        var outcomes: Set<Bool> = []
        for size in 150...250 {
            var metadata = try node("a", [.rootfs: value, .allowCap: value, .allowVolume: value]) {
                $0.labels = [String(repeating: "l", count: size)]
            }
            outcomes.insert(metadata.report?.options == nil)
            let task = TaskID(Wide128(high: .max, low: .max))
            metadata.report?.keptRoom = task
            metadata.report?.shortOf = task
            metadata.report?.missingFiles = Array(
                repeating: .max, count: NodeReport.missingFilesMax)
            #expect(metadata.isWithinBounds && metadata.report?.grants != nil)
        }
        #expect(outcomes == [true, false])
    }

    @Test func `tags keep their meaning, and those of newer versions are skipped`() throws {
        let options = try NodeOptions(decoding: [1, 2, 1, 97, 11, 2, 1, 98, 127, 1, 0])
        #expect(options[.retain] == "a" && options[.stealPolicy] == "b")
    }
}

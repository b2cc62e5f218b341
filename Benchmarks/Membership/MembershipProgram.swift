import AsyncHTTPClient
import ControlAPI
import Foundation
import Glibc
import NIOCore
import NIOHTTP1
import SystemPackage

struct MemberPlace: Sendable {
    let number: Int
    let directory: String

    var name: String { "n\(number)" }
    var address: String { "\(MembershipNetwork.address(of: number)):7946" }
}

/// Whether a starting member bootstraps, joins or rejoins its cluster.
enum MemberEntrance: Sendable {
    case bootstrapping
    case joining(seed: String, token: String)
    /// The member restarts after it was killed or had left.
    case returning(seed: String)
}

/// A program that keeps a member list and logs its changes.
protocol MembershipProgram: Sendable {
    /// The program's name in the report.
    var name: String { get }

    func command(of place: MemberPlace, _ entrance: MemberEntrance) -> [String]

    /// Returns a join token from this member.
    func token(of place: MemberPlace) async throws -> String

    /// Makes a member leave gracefully.
    func leave(_ place: MemberPlace, _ process: WatchedProcess) async throws

    /// Parses a line of a member's output; `nil` if the line is irrelevant.
    func read(_ line: String, of place: MemberPlace) -> MembershipLine?
}

/// Magpie's daemon, without tasks.
struct MagpieMembership: MembershipProgram {
    let name = "magpie"
    private let daemon: String

    /// Copies the daemon into a folder, so that it starts as fast as an installed program like
    /// Serf.
    ///
    /// The linker writes out of order, so a freshly linked executable sits in the page cache as
    /// single pages. A copied executable, like one read from disk, is cached in large pieces and
    /// starts in 10% less time.
    init(in folder: String) throws {
        daemon = "\(folder)/daemon"
        try FileManager.default.copyItem(atPath: BenchNode.path("daemon").string, toPath: daemon)
    }

    func command(of place: MemberPlace, _ entrance: MemberEntrance) -> [String] {
        let verb =
            switch entrance {
            case .bootstrapping, .returning: ["start"]
            case .joining(let seed, let token): ["join", seed, "--token", token]
            }
        return [daemon] + verb + [
            "--name", place.name, "--data-dir", place.directory, "--bind", place.address,
            "--profile", "lan", "--no-tasks", "--log-level", "info",
        ]
    }

    func token(of place: MemberPlace) async throws -> String {
        try await Program.run("daemon", ["token", "--data-dir", place.directory])
            .trimmingCharacters(in: .whitespacesAndNewlines)
    }

    func leave(_ place: MemberPlace, _ process: WatchedProcess) async throws {
        var request = HTTPClientRequest(
            url: BenchNode.url(APIPaths.leave, of: place.directory))
        request.method = .POST
        let response = try await HTTPClient.shared.execute(request, timeout: .seconds(10))
        guard (200..<300).contains(response.status.code) else {
            throw BenchFailure("leaving was answered \(response.status)")
        }
    }

    func read(_ line: String, of place: MemberPlace) -> MembershipLine? {
        if line.hasPrefix("ready ") { return field("id=", in: line).map { .ready(key: $0) } }
        guard line.hasSuffix("member changed"), let key = field("node=", in: line) else {
            return nil
        }
        switch field("state=", in: line) {
        case "alive": return .changed(key: key, .alive)
        case "suspect": return .changed(key: key, .suspect)
        case "dead": return .changed(key: key, .failed)
        case "left": return .changed(key: key, .left)
        default: return nil
        }
    }

    private func field(_ name: String, in line: String) -> String? {
        // Parse bytes for speed: this reader shares the CPUs with the measured daemons.
        line.utf8.split(separator: UInt8(ascii: " ")).first { $0.starts(with: name.utf8) }
            .flatMap { String($0.dropFirst(name.utf8.count)) }
    }
}

/// Serf's agent, from Debian's package, whose log has a line for each membership event.
///
/// Source: Serf documentation, "Agent".
struct SerfMembership: MembershipProgram {
    static let path = "/usr/bin/serf"
    let name = "serf"

    /// `nil` when Serf is not installed.
    init?() {
        guard FileManager.default.isExecutableFile(atPath: SerfMembership.path) else { return nil }
    }

    func command(of place: MemberPlace, _ entrance: MemberEntrance) -> [String] {
        let join =
            switch entrance {
            case .bootstrapping: [String]()
            case .joining(let seed, _), .returning(let seed): ["-join=\(seed)"]
            }
        return [SerfMembership.path, "agent", "-node=\(place.name)", "-bind=\(place.address)"] + [
            "-rpc-addr=127.0.0.1:7373", "-profile=lan", "-log-level=info",
        ] + join
    }

    func token(of place: MemberPlace) async throws -> String { "" }

    func leave(_ place: MemberPlace, _ process: WatchedProcess) async throws {
        process.send(SIGINT)
    }

    func read(_ line: String, of place: MemberPlace) -> MembershipLine? {
        if line.contains("Serf agent running") { return .ready(key: place.name) }
        guard let mark = line.range(of: "serf: EventMember") else { return nil }
        let words = line[mark.upperBound...].split(separator: " ")
        guard words.count >= 2 else { return nil }
        let key = String(words[1])
        switch words[0] {
        case "Join:": return .changed(key: key, .alive)
        case "Failed:": return .changed(key: key, .failed)
        case "Leave:": return .changed(key: key, .left)
        default: return nil
        }
    }
}

import CShims
import FileTrees
import Foundation
import NodeIO
import Runner

/// The node as a process in a session of its own, which cron starts again after a reboot.
struct DetachedService: NodeService {
    private let layout: HostLayout
    private var child: pid_t?

    private static let mark = " # client cluster up"

    init(layout: HostLayout) { self.layout = layout }

    var starter: String? { crontab?.contains { $0.hasSuffix(Self.mark) } == true ? "cron" : nil }

    var isAlive: Bool { child.map { waitpid($0, nil, WNOHANG) == 0 } ?? false }

    var lastWords: String {
        "\(Files.text(layout.log)?.split(separator: "\n").last ?? "") (see \(layout.log))"
    }

    func isInCharge(of process: DaemonProcess) -> Bool { starter != nil || crontab == nil }

    func install() -> [String] { [] }

    mutating func start() throws {
        rename(layout.log, "\(layout.log).1")
        let null = open("/dev/null", O_RDONLY | O_CLOEXEC)
        let log = open(layout.log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        // As under cron, nothing else of the login's environment counts.
        let home = "HOME=\(ProcessInfo.processInfo.environment["HOME"] ?? "/")"
        let (words, variables) = (layout.serve.map { strdup($0) }, [strdup(home)])
        defer {
            for descriptor in [null, log] { close(descriptor) }
            for text in words + variables { free(text) }
        }
        guard log >= 0 else { throw HostLayout.failure(to: "write \(layout.log)") }
        var id: pid_t = 0
        errno = magpie_spawn(
            &id, layout.serve[0], words + [nil], variables + [nil], "/", null, log, log, -1)
        guard errno == 0 else { throw HostLayout.failure(to: "run \(layout.serve[0])") }
        child = id
    }

    mutating func stop() {
        guard let child, isAlive else { return }
        kill(child, SIGKILL)
        waitpid(child, nil, 0)
        self.child = nil
    }

    func enable() throws {
        guard starter == nil, let crontab else { return }
        let command = layout.serve.map(Self.quoted).joined(separator: " ")
        try save(crontab + ["@reboot \(command) >>\(Self.quoted(layout.log)) 2>&1\(Self.mark)"])
    }

    func disable() throws {
        guard starter != nil, let crontab else { return }
        try save(crontab.filter { !$0.hasSuffix(Self.mark) })
    }

    func remove() {}

    /// The user's table; `nil` if there is no cron, or the table cannot be read and so must stay.
    private var crontab: [String]? {
        guard let listing = try? HostTool.attempt(["crontab", "-l"]) else { return nil }
        guard listing.code == 0 else {
            return listing.errors.contains { $0.contains("no crontab") } ? [] : nil
        }
        let lines = String(validating: listing.output, as: UTF8.self)?.components(separatedBy: "\n")
        return lines?.dropLast(lines?.last == "" ? 1 : 0)
    }

    private func save(_ lines: [String]) throws {
        let draft = "\(layout.own)/crontab"
        defer { unlink(draft) }
        try HostLayout.write(lines.map { "\($0)\n" }.joined(), to: draft)
        try HostTool.run(["crontab", lines.isEmpty ? "-r" : draft])
    }

    private static func quoted(_ word: String) -> String {
        "'" + word.replacing("'", with: #"'\''"#).replacing("%", with: #"\%"#) + "'"
    }
}

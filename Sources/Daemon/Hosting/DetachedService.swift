import OperatingSystem
import Foundation
import NodeIO

/// Runs the node as a detached process, which cron restarts after a reboot.
struct DetachedService: NodeService {
    private let layout: HostLayout
    private var child: Child?

    private static let mark = " # client cluster up"

    init(layout: HostLayout) { self.layout = layout }

    var starter: String? { crontab?.contains { $0.hasSuffix(Self.mark) } == true ? "cron" : nil }

    var isAlive: Bool { child?.hasEnded() == false }

    var lastLogLine: String {
        "\(Files.text(layout.log)?.split(separator: "\n").last ?? "") (see \(layout.log))"
    }

    func isInCharge(of process: DaemonProcess) -> Bool { starter != nil || crontab == nil }

    func install() -> [String] { [] }

    mutating func start() throws {
        rename(layout.log, "\(layout.log).1")
        let log = try Files.open(layout.log, O_WRONLY | O_CREAT | O_APPEND, to: "write")
        // Pass only HOME from the login environment, as under cron.
        let home = "HOME=\(ProcessInfo.processInfo.environment["HOME"] ?? "/")"
        var daemon = Invocation(helper: layout.serve[0], Array(layout.serve.dropFirst()))
        daemon.environment = [Array(home.utf8)]
        (daemon.directory, daemon.output, daemon.errors) = ("/", log, log)
        do {
            child = try daemon.start()
        } catch {
            throw StartFailure("could not run \(layout.serve[0]): \(error.cause)")
        }
    }

    mutating func stop() { child.take()?.stop() }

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

    /// The user's crontab; `nil` without cron, or if it is unreadable and so must not be changed.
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

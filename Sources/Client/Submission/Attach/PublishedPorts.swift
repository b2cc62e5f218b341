import APIClient
import Console
import ControlAPI

/// The ports of `client run -p`, which are forwarded while the client is attached.
struct PublishedPorts {
    private let forwarder: PortForwarder
    private let mappings: [PortMapping]

    /// Opens the local ports before anything is uploaded or submitted; returns `nil` if no port is
    /// published.
    init?(_ texts: [String], isDetached: Bool, isArray: Bool, _ node: Connection) async throws {
        guard let first = texts.first else { return nil }
        guard !isDetached, !isArray else {
            throw ClientFailure(
                run: "--publish cannot be combined with \(isArray ? "an array" : "--detach"); "
                    + "submit without it, then use: client forward "
                    + "\(isArray ? "ID_INDEX" : "ID") \(Shell.quoted(first))")
        }
        forwarder = PortForwarder(through: node)
        // A bare name is probably meant as a partition, which is what -p selects in Slurm.
        if let word = texts.first(where: { $0.first?.isLetter == true && !$0.contains(":") }) {
            throw ClientFailure(
                run: "--publish: \(word) is not a port; for a partition, use --constraint KEY=VALUE"
            )
        }
        do {
            mappings = try await forwarder.listen(on: try PortMapping.list(texts))
        } catch let error as InvalidInput {
            throw ClientFailure(run: "--publish: \(error.cause)")
        }
    }

    /// Prints the ports' URLs, and forwards the ports to a newly submitted task while `body` runs.
    func forward(to task: TaskView, during body: () async throws -> Void) async throws {
        for mapping in mappings {
            Output.notice("forwarding \(mapping.url) to port \(mapping.remote) of the task")
        }
        // Ignore errors here: `body` reports failures of the task or the node.
        let watch = Task { [forwarder] in try await forwarder.follow(task, isNew: true) }
        defer { watch.cancel() }
        do {
            try await body()
        } catch let end as ClientExit {
            watch.cancel()
            await forwarder.finish()
            throw end
        }
    }
}

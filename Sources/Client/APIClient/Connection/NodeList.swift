import ControlAPI
import Glibc
import Model

/// The nodes that a command may use, in order of preference.
package enum NodeList {
    /// The endpoints listed in `--node` or `MAGPIE_NODE`; by default, the local node and the nodes
    /// of the `SavedCluster`.
    ///
    /// - Throws: `InvalidInput` if a node's name is invalid, or if a node that needs a login has
    ///   none.
    package static func endpoints(_ wanted: String?, login: Login?, _ environment: [String: String])
        throws
        -> [Endpoint]
    {
        let logins = LoginStore(environment)
        func endpoints(_ names: [String]) throws -> [Endpoint] {
            var seen: Set<String> = []
            return try names.filter { seen.insert($0).inserted }.map {
                try Endpoint($0, login: login, logins)
            }
        }
        if let text = wanted ?? environment["MAGPIE_NODE"]?.nonEmpty {
            return try endpoints(names(in: text))
        }
        let socket = LocalSocket.find(environment)
        var local = try Endpoint("unix:\(socket)", login: nil, logins)
        local.alternatives = logins
        // Use only the local node if `MAGPIE_DATA_DIR` is set, or if the client runs in a task.
        guard environment["MAGPIE_DATA_DIR"] ?? "" == "", environment["MAGPIE_TASK_ID"] == nil,
            socket != TaskClient.socket
        else { return [local] }
        let cluster = SavedCluster(environment)
        let saved = try cluster.read()
        do {
            return try (saved.isEmpty || access(socket, F_OK) == 0 ? [local] : [])
                + endpoints(saved)
        } catch let error as InvalidInput {
            throw InvalidInput("\(cluster.file): \(error.description)")
        }
    }

    /// Splits a list at commas; a comma in a socket path stays, unless a node name follows it.
    static func names(in text: String) -> [String] {
        var names: [String] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let name = String(part.drop { $0 == " " })
            let isNode =
                name.hasPrefix(SSHHost.scheme) || Endpoint.socketPath(of: name) != nil
                || (try? Endpoint.hostAndPort(of: name)) != nil
            if !isNode, names.last.flatMap(Endpoint.socketPath) != nil {
                names[names.count - 1] += ",\(part)"
            } else {
                names.append(name)
            }
        }
        return names
    }
}

import NodeIO

/// Checks an option of `client cluster up` on the user's machine, before any host is contacted.
enum OptionCheck {
    /// The options that `client cluster up` manages itself.
    static let reserved = JoinTokenSource.options + ["config"]

    static func check(_ name: String, _ values: [String]) throws {
        let rows = Mirror(reflecting: DaemonOptionTable.all).children.compactMap {
            $0.value as? any CheckedOption
        }
        guard let row = rows.first(where: { $0.flag.name == name }) else {
            let meant = rows.map(\.flag.name).first {
                $0.filter(\.isLetter) == name.lowercased().filter(\.isLetter)
            }
            throw StartFailure(
                "unknown option '\(name)'; "
                    + (meant.map { "did you mean \($0)?" } ?? "'daemon start --help' lists them"))
        }
        guard !reserved.contains(name) else {
            throw StartFailure("remove '\(name)': 'up' makes tokens and stores options itself")
        }
        let isList = row.flag.form == .repeatable
        guard isList || values.count <= 1 else { throw StartFailure("\(name) takes one value") }
        for value in values {
            guard
                !value.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
            else { throw StartFailure("\(name): the value has a control character") }
            guard !isList || !value.contains(",") else {
                throw StartFailure("\(name) \(value): no comma is allowed; give several values")
            }
            try check(value, of: row)
        }
    }

    /// Checks a value's syntax only, since names and files are resolved on the host.
    private static func check(_ value: String, of row: any CheckedOption) throws {
        let name = row.flag.name
        switch name {
        case "data-dir", "rootfs", "api-cert", "api-key", "user-socket":
            guard !value.hasPrefix("/") else { return }
            throw StartFailure("--\(name) \(value): expected an absolute path")
        case "api" where value == "none": return
        case "bind", "advertise", "api":
            guard try DaemonSettings.hostAndPort(value, option: "--\(name)").port == nil else {
                return
            }
            throw StartFailure("--\(name) \(value): expected HOST:PORT")
        default: try row.check(value)
        }
    }
}

private protocol CheckedOption: DescribedOption {
    func check(_ value: String) throws
}

extension DaemonOption: CheckedOption {
    fileprivate func check(_ value: String) throws { _ = try read([flag.name: [value]]) }
}

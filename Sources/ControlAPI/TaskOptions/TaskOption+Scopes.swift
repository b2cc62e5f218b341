/// Where an option may be given besides `client run`, and how it outranks a project's defaults.
extension TaskOption {
    /// The places in which an option applies.
    package struct Scopes: OptionSet, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// `magpie.toml` may have it, as a default for `client run`.
        package static let project = Scopes(rawValue: 1)
        /// That default also holds for `client schedule add`.
        package static let schedule = Scopes(rawValue: 2)
        /// That default also holds for the workers of Python's executor.
        package static let executor = Scopes(rawValue: 4)
        /// A retry may change it.
        package static let retry = Scopes(rawValue: 8)

        /// A default for whole commands, which a worker with its many calls does not take.
        static let commands: Scopes = [.project, .schedule]
    }

    /// The option with these scopes instead.
    func only(_ scopes: Scopes) -> TaskOption { changed { $0.scopes = scopes } }

    /// The option, which a retry may change too.
    var retriable: TaskOption { changed { $0.scopes.insert(.retry) } }

    /// The option, which on the command line also outranks the defaults of the options with these keys.
    func replacing(_ keys: String...) -> TaskOption { changed { $0.replaces = keys } }

    /// The option, which gives a task something outside the project.
    var reachingOutside: TaskOption { changed { $0.reachesOutside = true } }

    /// The name in `magpie.toml`; `nil` if it cannot be there.
    package var projectKey: String? { scopes.contains(.project) ? flag?.name : nil }

    private func changed(_ change: (inout TaskOption) -> Void) -> TaskOption {
        var option = self
        change(&option)
        return option
    }
}

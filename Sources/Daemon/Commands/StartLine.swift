/// What a command line asks for that starts a node: `daemon start …` or `daemon join …`.
struct StartLine: Equatable {
    /// What was given, by the option's name; flags have the value `true`.
    var given: [String: [String]]
    /// Members to ask; `nil` for `start`.
    var seeds: [String]?

    func run() async throws {
        let settings = try DaemonSettings(given: given)
        let join = seeds.map { Daemon.Join(seeds: $0, token: settings.token) }
        try await Daemon.run(settings, joining: join)
    }
}

extension StartLine {
    /// Reads a line of nothing but options with their values, and seeds; `nil` for any other.
    ///
    /// Nearly all daemons are started by such a line, and the library for command lines would take a tenth
    /// of the processor time in which a cluster forms to read it. Everything else is the library's: requests
    /// for help, `--name=value`, and whatever is a mistake.
    init?(plain words: [String]) {
        guard words.first == "start" || words.first == "join" else { return nil }
        let isJoin = words.first == "join"
        given = [:]
        var seeds: [String] = []
        var rest = words.dropFirst()
        while let word = rest.popFirst() {
            guard word.hasPrefix("-") else {
                seeds.append(word)
                continue
            }
            let option = String(word.dropFirst(2))
            guard word.hasPrefix("--"), isJoin || !JoinTokenSource.options.contains(option),
                DaemonSettings.known.contains(option) || option == "config",
                DaemonSettings.repeatable.contains(option) || given[option] == nil
            else { return nil }
            if DaemonSettings.flags.contains(option) {
                given[option] = ["true"]
            } else if let value = rest.popFirst(), !value.hasPrefix("-") {
                given[option, default: []].append(value)
            } else {
                return nil
            }
        }
        guard isJoin != seeds.isEmpty else { return nil }
        self.seeds = isJoin ? seeds : nil
    }
}

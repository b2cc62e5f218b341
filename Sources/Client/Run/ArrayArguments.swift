import ArgumentParser
import ControlAPI
import Model

/// The flags of `client run` that make the task an array.
struct ArrayArguments: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Run the command once for each index, such as 1-1000 or 0-90:10,95. Each member "
                + "gets its index in MAGPIE_ARRAY_INDEX, and in place of each argument that is "
                + "exactly {}.", valueName: "indices"))
    var array: String?
    @Option(
        help: ArgumentHelp(
            "Run the command once for each line of a file, or of standard input with '-'. The "
                + "line is in MAGPIE_ENTRY, and replaces each argument that is exactly {}. Blank "
                + "lines are skipped. With --array, only those entries run, counted from 1.",
            valueName: "file"))
    var eachLine: String?
    @Flag(
        name: [.customShort("0"), .long],
        help: "Separate the entries of --each-line by NUL bytes, as 'find -print0' writes them.")
    var null = false
    @Option(
        help: ArgumentHelp(
            "Run this many members in turn in one container, which is faster for short commands "
                + "(default: 1).", valueName: "count"))
    var chunk: Int?
    @Option(
        help: ArgumentHelp(
            "Run at most this many chunks at once (default: \(defaults.parallelMax)).",
            valueName: "count"))
    var maxParallel: Int?
    @Option(
        help: ArgumentHelp(
            "Start no more chunks once this many members have failed (default: "
                + "\(defaults.failuresMax)).", valueName: "count"))
    var maxFailures: Int?
    @Flag(
        help: "Prefix each line of output with the member's entry or index, or the rank, and a tab."
    )
    var tag = false
    @Flag(help: "Print the members' output in order of index, not in the order in which they end.")
    var keepOrder = false

    /// An array with the default limits.
    static let defaults = ArraySpec(indices: MemberIndices(1...1))

    var isGiven: Bool { array != nil || eachLine != nil }

    /// Sets what is known before the entries are read.
    func read(into spec: inout SpecView, isDetached: Bool) throws {
        func refuse(_ flags: KeyValuePairs<String, Bool>, _ cause: String) throws {
            guard let (flag, _) = flags.first(where: \.value) else { return }
            throw ClientFailure(run: "\(flag) \(cause)")
        }
        try refuse(["-0": null && eachLine == nil], "needs entries; add --each-line FILE")
        guard isGiven else {
            try refuse(
                ["--tag": tag && spec.nodes == nil],
                "needs an array; add --array INDICES or --each-line FILE, or --nodes COUNT for ranks"
            )
            try refuse(
                ["--tag": tag && isDetached],
                "cannot be combined with --detach; use 'client logs --tag ID'")
            return try refuse(
                [
                    "--chunk": chunk != nil, "--max-parallel": maxParallel != nil,
                    "--max-failures": maxFailures != nil, "--keep-order": keepOrder,
                ], "needs an array; add --array INDICES or --each-line FILE")
        }
        try refuse(
            ["--tag": tag && isDetached, "--keep-order": keepOrder && isDetached],
            "cannot be combined with --detach; 'client logs --tag ID' prints the output in order")
        spec.array = ArrayView(
            indices: array ?? "1", chunk: chunk, maxParallel: maxParallel, maxFailures: maxFailures)
    }

    /// Reads the entries, if there are any, and makes them the members.
    func readEntries(into spec: inout SpecView) throws -> EntryList? {
        guard let eachLine else { return nil }
        let entries = try EntryList(path: eachLine, isNulSeparated: null)
        let picked = try array.map { try IndexRanges($0).indices }
        if let wrong = [picked?.first, picked?.last].compactMap({ $0 })
            .first(where: { $0 < 1 || $0 > entries.count })
        {
            throw InvalidInput(
                "run: --array: there is no entry \(wrong); --each-line gave entries 1 to "
                    + "\(entries.count)")
        }
        spec.array?.indices = array ?? "1-\(entries.count)"
        return entries
    }

    /// Whether the index replaces each argument that is exactly `{}`.
    func passesIndex(to command: [String]) -> Bool {
        let use = PlaceholderUse(command: command)
        return array != nil && eachLine == nil && use.isArgument && !use.isOwn && !use.readsIndex
    }

    /// Advice for a command in which `{}` is not replaced as its user may expect.
    func hint(for spec: SpecView, isJob: Bool) -> String? {
        let use = PlaceholderUse(command: spec.command)
        guard !use.isOwn else { return nil }
        if eachLine == nil, use.isArgument, spec.indexArgument != true {
            return "{} stays as it is without --each-line"
                + (array == nil ? "" : "; a member's index is in $MAGPIE_ARRAY_INDEX")
        }
        guard let word = use.longerWord(skipsScripts: spec.indexArgument == true),
            eachLine != nil || array != nil && !isJob && !use.readsIndex
        else { return nil }
        let variable = eachLine == nil ? PlaceholderUse.indexVariable : "MAGPIE_ENTRY"
        return "{} stays as it is in \(RunLine.quoted(word)), since only an argument that is "
            + "exactly {} is replaced; use sh -c with \"$\(variable)\" to build other words"
    }
}

import Workspace
import ArgumentParser
import Console
import ControlAPI
import Model
import Submission

/// The flags of `client run` that make the task an array.
struct ArrayArguments: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Run the command once for each index, such as 1-1000 or 0-90:10,95. Each member "
                + "gets its index in MAGPIE_ARRAY_INDEX, and in place of {}, except in scripts.",
            valueName: "indices"))
    var array: String?
    @Option(
        help: ArgumentHelp(
            "Run the command once for each line of a file, or of standard input with '-'. The "
                + "line is in MAGPIE_ENTRY, and replaces {}, except in scripts. Blank "
                + "lines are skipped. With --array, only those entries run, counted from 1.",
            valueName: "file"))
    var eachLine: String?
    @Option(for: \.grid) var grid: [String]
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
            "Run at most this many chunks at once (default: \(ArraySpec.defaults.parallelMax)). "
                + "With 1, each starts from the files of the one before.",
            valueName: "count"))
    var maxParallel: Int?
    @Option(
        help: ArgumentHelp(
            "Start no more chunks once this many members have failed (default: "
                + "\(ArraySpec.defaults.failuresMax)).", valueName: "count")) var maxFailures: Int?
    @Flag(
        help: "Prefix each line of output with the member's entry or index, or the rank, and a tab."
    )
    var tag = false
    @Flag(help: "Print the members' output in order of index, not in the order in which they end.")
    var keepOrder = false

    /// Applies the array flags to the request; the entries are read later.
    func read(into request: inout RunRequest) throws {
        let isDetached = request.isDetached
        (request.isTagged, request.keepsOrder) = (tag, keepOrder)
        request.entries = eachLine.map { ($0, null, array) }
        func refuse(_ flags: KeyValuePairs<String, Bool>, _ cause: String) throws {
            guard let (flag, _) = flags.first(where: \.value) else { return }
            throw ClientFailure(run: "\(flag) \(cause)")
        }
        try refuse(["-0": null && eachLine == nil], "needs entries; add --each-line FILE")
        try refuse(
            ["--grid": !grid.isEmpty && eachLine != nil],
            "cannot be combined with --each-line; give the lines as one more --grid")
        request.typedOptions +=
            (eachLine.map { [$0] } ?? []).typed("--each-line") + (null ? ["-0"] : [])
        let lists = grid.map(GridValues.init)
        request.spec.grid = lists.map(\.setting).nonEmpty
        request.notices += lists.compactMap(\.notice)
        let product = try RunRequest.reading("--grid", request.spec) {
            (spec) throws(InvalidInput) in try spec.checkedGrid()
        }
        for name in product?.names ?? [] {
            let has = { (paths: [String]) in paths.contains { $0.contains("{\(name)}") } }
            try refuse(
                [
                    "--download": has(request.files.download),
                    "--checkpoint": has(request.spec.checkpointFolders),
                ],
                "is the same for all members, and takes no {\(name)}; name the folder above")
        }
        guard array != nil || eachLine != nil || !grid.isEmpty else {
            try refuse(
                ["--tag": tag && request.spec.nodes == nil],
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
        request.spec.array = ArrayView(
            indices: array ?? (grid.isEmpty ? "1" : "1-\(product?.count ?? 1)"), chunk: chunk,
            maxParallel: maxParallel, maxFailures: maxFailures)
    }
}

package import Model

/// A task's array options in the API.
package struct ArrayView: Codable, Hashable, Sendable {
    /// The array members' indices, in the syntax of `IndexRanges`, such as `1-100:2,7`.
    package var indices: String
    /// The tree with each array member's input text; its digest is required in requests and omitted
    /// in replies.
    package var entries: TreeView?
    /// How many array members run in one container, one after another.
    package var chunk: Int?
    /// How many chunks may run at once.
    package var maxParallel: Int?
    /// The array stops once this many of its members have failed or been lost.
    package var maxFailures: Int?

    enum CodingKeys: String, CodingKey, CaseIterable {
        case indices, entries, chunk
        case maxParallel = "max_parallel"
        case maxFailures = "max_failures"

        /// The field's path in error messages.
        var field: String { "array.\(rawValue)" }
    }

    package init(
        indices: String, entries: TreeView? = nil, chunk: Int? = nil, maxParallel: Int? = nil,
        maxFailures: Int? = nil
    ) {
        self.indices = indices
        self.entries = entries
        self.chunk = chunk
        self.maxParallel = maxParallel
        self.maxFailures = maxFailures
    }

    /// Converts an array for display, without the digest that would give access to all entries.
    init(_ array: ArraySpec) {
        self.init(
            indices: array.indices.description, entries: array.entries.map { TreeView($0) },
            chunk: array.chunkSize, maxParallel: array.parallelMax, maxFailures: array.failuresMax)
        entries?.digest = nil
    }

    /// Validates the view and converts it.
    package func array() throws(InvalidInput) -> ArraySpec {
        let ranges = try IndexRanges(indices)
        if let suffix = ranges.parallelMax, let maxParallel, suffix != maxParallel {
            throw InvalidInput(
                field: CodingKeys.maxParallel.field,
                "\(maxParallel) differs from the %\(suffix) after the indices; omit one of them")
        }
        var array = ArraySpec(indices: ranges.indices, entries: try entries?.tree())
        try Self.set(&array.chunkSize, .chunk, to: chunk, in: ArraySpec.chunkSizes)
        try Self.set(
            &array.parallelMax, .maxParallel, to: maxParallel ?? ranges.parallelMax,
            in: ArraySpec.parallelLimits)
        try Self.set(&array.failuresMax, .maxFailures, to: maxFailures, in: ArraySpec.failureLimits)
        guard array.chunkCount <= ArraySpec.chunkCountMax else {
            let least = (array.indices.count - 1) / ArraySpec.chunkCountMax + 1
            throw InvalidInput(
                field: CodingKeys.chunk.field,
                "\(array.indices.count) members make more than \(ArraySpec.chunkCountMax) chunks; "
                    + "use a chunk size of \(least) or more")
        }
        try Self.checkEntries(of: array)
        return array
    }

    private static func set(
        _ value: inout Int, _ key: CodingKeys, to wanted: Int?, in range: ClosedRange<Int>
    ) throws(InvalidInput) {
        guard let wanted else { return }
        guard range.contains(wanted) else {
            throw InvalidInput(
                field: key.field,
                "\(wanted) is out of range; use \(range.lowerBound) to \(range.upperBound)")
        }
        value = wanted
    }

    private static func checkEntries(of array: ArraySpec) throws(InvalidInput) {
        guard let entries = array.entries, let last = array.indices.last else { return }
        guard array.indices.first != 0 else {
            throw InvalidInput("index 0 has no entry; entries are numbered from 1")
        }
        guard (Int(last) - 1) / ArrayEntries.pageSize < entries.entryCount else {
            throw InvalidInput("index \(last) is beyond the last entry; use a smaller range")
        }
    }
}

extension ArrayView: KnownFields {
    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }
    package static var parts: [String: any KnownFields.Type] { ["entries": TreeView.self] }
}

extension OptionType<ArrayView, ArraySpec> {
    /// The `array` option, a JSON object that `client run` builds from several flags.
    static let array = Self(
        schema: [##""$ref": "#/components/schemas/ArraySpec""##],
        parse: { ArrayView(indices: $0[0]) }, format: { _ in [] },
        read: { (view) throws(InvalidInput) in try view.array() }, show: { ArrayView($0) }
    ).accepting("properties", #"{"entries": {"required": ["digest"]}}"#)
}

extension SpecView {
    static let memberOptions = [
        TaskOption(
            "index_argument", nil, view: \.indexArgument, spec: \.hasIndexArgument, type: .flag,
            help: "In an array without entries, replace each argument that is exactly {} by the "
                + "member's index."),
        TaskOption(
            "replace_in_words", nil, view: \.replaceInWords, spec: \.replacesInWords, type: .flag,
            help: "Where {} is an entry or an index, also replace it inside each argument that has "
                + "no white space."),
        TaskOption(
            "grid", .init("grid", value: "name=values"), view: \.grid, spec: \.grid,
            type: .specList(of: .assignment(of: "NAME")),
            help: "Run the command once for each combination of values, such as lr=0.1,0.01 or "
                + "seed=1-5. A member's value replaces {NAME}, and is in the variable NAME. With "
                + "--array, only those combinations run, counted from 1.",
            apiHelp: "Lists of values as NAME=VALUES, for an array without entries. Member 1 has "
                + "every first value, and the last list varies fastest. A member's value replaces "
                + "{NAME} in the command and the variables, and is in the variable NAME."
        ).only([]),
    ]

    /// Validates the `grid` option, and parses it into its parameter combinations.
    package func checkedGrid() throws(InvalidInput) -> Grid {
        do { return try Grid(grid ?? []) } catch { throw InvalidInput(field: "grid", error.cause) }
    }

    func checkGrid(in spec: TaskSpec) throws(InvalidInput) {
        guard !spec.grid.isEmpty else { return }
        let count = try checkedGrid().count
        guard let array = spec.array, array.entries == nil, array.indices.first != 0,
            array.indices.last ?? 0 <= count
        else {
            throw InvalidInput(
                field: "grid",
                "its members are 1 to \(count); use an array of those, without entries")
        }
    }
}

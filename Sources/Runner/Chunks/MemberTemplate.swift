import Model

/// Substitutes an array member's entry, index or grid values into arguments and environment.
struct MemberTemplate {
    /// One array member's arguments and variables, after substitution.
    struct Edits {
        /// The arguments that had a placeholder, with their positions.
        var words: [(position: Int, text: [UInt8])] = []
        var settings: [String] = []
    }

    private typealias Value = (placeholder: [UInt8], text: [UInt8])

    private let spec: TaskSpec
    private let grid: Grid?
    /// The variables that may have a placeholder.
    private let settings: [String]

    /// The most bytes that substitution may add per array member; Linux's limit for one argument.
    static let sizeBytesMax = 128 << 10
    private static let braces = Array(ArrayEntries.placeholder.utf8)

    /// Makes a chunk's template; `nil` if only whole `{}` arguments need replacing.
    init?(_ spec: TaskSpec) {
        guard spec.chunk != nil, spec.replacesInWords || !spec.grid.isEmpty else { return nil }
        (self.spec, grid) = (spec, try? Grid(spec.grid))
        let hasBraces = { (text: String) in text.utf8.contains(Self.braces[0]) }
        settings = BundleWriter.merge([], Array(spec.environment.drop { !hasBraces($0) })).filter(
            hasBraces)
    }

    /// Whether the program name may contain a placeholder, and so vary by array member.
    var variesProgram: Bool { spec.command.first?.utf8.contains(Self.braces[0]) == true }

    /// Fills in one array member's placeholders; inserted values are not expanded again.
    func edits(of index: UInt32, entry: [UInt8]?) throws(WorkInputs.Failure) -> Edits {
        let pairs = Array(zip(grid?.names ?? [], grid?.values(of: index) ?? []))
        let named: [Value] = pairs.map { (Array("{\($0)}".utf8), Array($1.utf8)) }
        let own = entry ?? (spec.hasIndexArgument ? Array("\(index)".utf8) : nil)
        let all = named + (spec.replacesInWords ? own.map { [(Self.braces, $0)] } ?? [] : [])
        var (edits, roomBytes) = (Edits(), Self.sizeBytesMax)
        for (position, word) in spec.command.enumerated() {
            let values = word.contains(where: \.isWhitespace) ? named : all
            if let text = try Self.fill(word, values, &roomBytes) {
                edits.words.append((position, text))
            }
        }
        for setting in settings {
            guard let text = try Self.fill(setting, named, &roomBytes) else { continue }
            edits.settings.append(String(decoding: text, as: UTF8.self))
        }
        edits.settings += pairs.map { "\($0)=\($1)" }
        return edits
    }

    /// Substitutes the placeholders in `word`, leaving `${NAME}` alone; `nil` if there are none.
    private static func fill(_ word: String, _ values: [Value], _ roomBytes: inout Int)
        throws(WorkInputs.Failure) -> [UInt8]?
    {
        guard word.utf8.contains(braces[0]) else { return nil }
        let bytes = Array(word.utf8)
        var (text, place, isFilled) = ([UInt8](), 0, false)
        while place < bytes.count {
            guard place == 0 || bytes[place - 1] != UInt8(ascii: "$"),
                let value = values.first(where: { bytes[place...].starts(with: $0.placeholder) })
            else {
                text.append(bytes[place])
                place += 1
                continue
            }
            roomBytes -= value.text.count
            guard roomBytes >= 0 else {
                throw .task(
                    "a member's values add more than \(sizeBytesMax) bytes to the command; put "
                        + "large values in files")
            }
            text += value.text
            (place, isFilled) = (place + value.placeholder.count, true)
        }
        return isFilled ? text : nil
    }
}

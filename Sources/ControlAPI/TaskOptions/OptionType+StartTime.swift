import Model

extension OptionType<String, WallTime> {
    static let startTime = parsed(
        { (text) throws(InvalidInput) in try Quantities.time(text, now: WallTime(milliseconds: 0))
        },
        show: { Quantities.text($0) })
}

import Model

extension OptionType<String, WallTime> {
    /// A start time in RFC 3339; the client, which knows the user's zone, converts other forms.
    static let startTime = parsed(
        { (text) throws(InvalidInput) in
            guard let time = WrittenTime(text)?.absolute else {
                throw InvalidInput(
                    "\(text) is not an RFC 3339 time; use a date, a time and an offset, such as "
                        + "2027-01-31T22:00:00Z")
            }
            guard (0..<endOfYear9999).contains(time.milliseconds) else {
                throw InvalidInput("\(text) is out of range; use the years 1970 to 9999")
            }
            return time
        }, show: { Quantities.text($0) }
    ).accepting(component: "StartTime")

    private static let endOfYear9999: Int64 = 253_402_300_800_000
}

import Console

/// Maps Slurm's `--mail-type` to the events of `--notify`.
enum MailTypes {
    private static let names: KeyValuePairs = [
        "NONE": "none", "BEGIN": "start", "END": "end", "FAIL": "fail", "REQUEUE": "requeue",
        "INVALID_DEPEND": "fail", "STAGE_OUT": "end", "ALL": "start,end,fail,requeue",
        "TIME_LIMIT": "timeout", "TIME_LIMIT_90": "time-90", "TIME_LIMIT_80": "time-80",
        "TIME_LIMIT_50": "time-50",
    ]

    /// The value of `--notify` for these mail types; `nil` for the usual events.
    ///
    /// An unknown type only gets a warning, since it does not change the job's result.
    static func events(_ types: [String]) -> String? {
        let events = types.compactMap { type in
            let event = names.first { $0.key == type.uppercased() }?.value
            guard event == nil else { return event }
            let cause =
                type.uppercased() == "ARRAY_TASKS"
                ? "an array sends one message for all its members"
                : "use \(names.map(\.key).joined(separator: ", "))"
            Output.notice("--mail-type \(type) is ignored: \(cause)")
            return nil
        }
        return events.isEmpty ? nil : events.joined(separator: ",")
    }
}

import Submission
import APIClient
import Console
import ControlAPI
import Model

/// Formats schedules and their runs.
enum ScheduleText {
    /// The table of schedules, followed by the reasons why any of them cannot start runs.
    ///
    /// With `now`, times are relative, so that the table fits a terminal.
    static func table(_ schedules: [ScheduleView], isWide: Bool, relativeTo now: WallTime?)
        -> [String]
    {
        func cell(_ time: String?) -> String {
            guard let time = WallTime(api: time) else { return "-" }
            return now.map { DurationText.distance(to: time, now: $0) }
                ?? ClockZone.local.text(time)
        }
        var table = Table(
            header: ["NAME", "STATE", "CRON", "ZONE", "NEXT", "LAST", "RESULT", "SUBMITTER"]
                + (isWide ? ["ID", "OVERLAP", "DEADLINE", "COMMAND"] : []))
        for schedule in schedules {
            let details = [
                schedule.id, schedule.overlap, deadline(of: schedule) ?? "-",
                Shell.line(schedule.command),
            ]
            table.rows.append(
                [
                    schedule.name, schedule.state, schedule.cron, schedule.timeZone,
                    cell(schedule.nextRun), cell(schedule.lastRun?.due),
                    schedule.lastRun.map(result) ?? "-", schedule.submitter ?? "-",
                ] + (isWide ? details : []))
        }
        let notes = schedules.compactMap { view in view.waitsFor.map { "\(view.name): \($0)" } }
        return table.lines + (notes.isEmpty ? [] : [""] + notes)
    }

    static func table(_ runs: [ScheduleRunView], hasShortIDs: Bool, now: WallTime) -> [String] {
        var table = Table(header: ["ID", "DUE", "RESULT", "TIME", "NODE", "REASON"])
        for run in runs {
            guard let task = run.task else { continue }
            let notes = [run.manual ? "run-now" : "", task.waitsFor ?? task.reason]
                .filter { !$0.isEmpty }
            table.rows.append([
                hasShortIDs ? ShortID.of(task.id) : task.id,
                ClockZone.local.text(run.due ?? "-"), result(of: run),
                task.runTime(at: now).map(DurationText.precise) ?? "-", task.node ?? "-",
                notes.isEmpty ? "-" : notes.joined(separator: "; "),
            ])
        }
        return table.lines
    }

    static func page(_ schedule: ScheduleView, now: WallTime) -> [String] {
        let last = schedule.lastRun.map { run in
            [time(run.due, now: now), result(of: run), run.task.map { "task \($0.id)" }]
                .compactMap(\.self).joined(separator: ", ")
        }
        return Fields.lines(of: [
            ("Schedule", schedule.id), ("Name", schedule.name), ("State", schedule.state),
            ("Waiting", schedule.waitsFor), ("Cron", schedule.cron),
            ("Time zone", schedule.timeZone), ("Overlap", schedule.overlap),
            ("Deadline", deadline(of: schedule) ?? "until the next run is due"),
            ("Command", Shell.line(schedule.command)), ("Submitter", schedule.submitter),
            ("Added", time(schedule.submitted, now: now)),
            ("Next run", time(schedule.nextRun, now: now)), ("Last run", last),
            ("Results", schedule.spec?.files == nil ? nil : ResultText.scheduleBound),
            ("Open runs", schedule.openRuns.joined(separator: ", ")),
            ("Add again", addLine(of: schedule)?.map(Shell.quoted).joined(separator: " ")),
        ])
    }

    /// The words of a command line that adds the same schedule.
    static func addLine(of schedule: ScheduleView) -> [String]? {
        guard var spec = schedule.spec else { return nil }
        spec.name = nil
        var words = ["client", "schedule", "add", schedule.name]
        words += ["--cron", schedule.cron, "--tz", schedule.timeZone]
        if schedule.overlap != "forbid" { words += ["--overlap", schedule.overlap] }
        if let deadline = deadline(of: schedule) { words += ["--deadline", deadline] }
        return words + RunLine(spec).words.dropFirst(2)
    }

    /// Formats an API timestamp, as in `2027-01-04T02:30:00+01:00 (in 3h05m)`.
    static func time(_ text: String?, now: WallTime) -> String? {
        WallTime(api: text).map {
            "\(ClockZone.local.text($0)) (\(DurationText.distance(to: $0, now: now)))"
        }
    }

    private static func result(of run: ScheduleRunView) -> String {
        if let count = run.skipped, count > 1 { return "skipped (\(count) runs)" }
        if run.state == .failed, let code = run.task?.exitCode { return "failed (\(code))" }
        return run.state?.name ?? "unknown"
    }

    private static func deadline(of schedule: ScheduleView) -> String? {
        schedule.deadlineSeconds.map { "\($0)s".replacing(".0s", with: "s") }
    }
}

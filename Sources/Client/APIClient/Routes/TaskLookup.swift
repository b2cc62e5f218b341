import Console
package import ControlAPI
import Model
import Synchronization

extension Connection {
    /// Finds a task by ID, partial ID, name or job number.
    ///
    /// `word` is tried as a long partial ID, then as a name, then as a short partial ID, and last
    /// as a Slurm job's number. If several tasks have the name, the newest is used, with a notice
    /// unless they are one task and its retries; for a caller with the role `user`, its own tasks
    /// take precedence. With `orScript`, an unfinished task's script name matches too.
    package func findTask(_ word: String, orScript: Bool = false) async throws -> TaskView {
        let idOrName = try Self.expanded(word)
        var failure = Connection.noTask(idOrName)
        if Self.isLongID(idOrName) {
            do {
                return try await task(idOrName)
            } catch let error as ServerError where [.notFound, .conflict].contains(error.code) {
                // Try the word as a name next: names such as "20240131" look like partial IDs.
                failure = error
            }
        }
        guard let named = try await newestTask(named: idOrName) else {
            if let member = try await memberID(named: idOrName) { return try await task(member) }
            if let job = try await id(ofJob: idOrName) { return try await task(job) }
            if Self.isID(idOrName), !Self.isLongID(idOrName) { return try await task(idOrName) }
            guard let (id, script) = await task(running: idOrName) else { throw failure }
            guard orScript else {
                throw ServerError(
                    status: 404, code: .notFound,
                    message: "there is no task with the name or ID \(idOrName); task \(id) runs "
                        + "\(script); to name a task, use: client run --name \(idOrName)")
            }
            Output.notice("no task is named \(idOrName); showing \(id), which runs \(script)")
            return try await task(id)
        }
        named.announce()
        return try await task(named.id)
    }

    /// Resolves `word` to the full or partial ID of a task that is about to be stopped, signaled or
    /// exec'd into.
    ///
    /// It works like `findTask`, but throws if `word` also matches another unfinished task.
    /// With `isRoutine`, as for each `exec` of a day, it does not mention the ended tasks of that name.
    package func onlyTask(_ word: String, isRoutine: Bool = false) async throws -> String {
        let idOrName = try Self.expanded(word)
        guard TaskID(idOrName) == nil else { return idOrName }
        guard let named = try await newestTask(named: idOrName) else {
            if let member = try await memberID(named: idOrName) { return member }
            if let job = try await id(ofJob: idOrName) { return job }
            guard Self.isID(idOrName) else { throw Connection.noTask(idOrName) }
            return idOrName
        }
        var byID: String?
        do {
            if Self.isLongID(idOrName) { byID = try await task(idOrName).id }
        } catch let error as ServerError where [.notFound, .conflict].contains(error.code) {
            // The word is a name that only looks like a partial ID.
        }
        let id = byID ?? named.id
        let open = try await tasks(
            in: RunState.open, TaskFilter(names: [idOrName]), submitter: named.submitter,
            window: TaskWindow(limit: Connection.candidatesShownMax)
        ) { $0.id }
        guard open.items.allSatisfy({ $0 == id }) else {
            let ids = (open.items.contains(id) ? [] : [id]) + open.items
            let word = Shell.quoted(idOrName)
            throw ServerError(
                status: 409, code: .conflict,
                message: "\(word) is ambiguous: it matches "
                    + ids.listed(of: ids.count + open.omittedCount)
                    + "; give an ID; see: client list --name \(word)")
        }
        if byID == nil, !isRoutine || open.items.isEmpty { named.announce() }
        return id
    }

    /// Whether `word` has the form of a full or partial task ID.
    ///
    /// Any other text is unsafe in a URL, where it might match another API route.
    static func isID(_ word: String) -> Bool {
        !word.isEmpty && word.allSatisfy { $0.isHexDigit || $0 == "-" } || MemberID(word) != nil
    }

    /// Whether `word` is a partial task ID that is long enough not to be confused with a short task
    /// name such as `A` or `42`.
    private static func isLongID(_ word: String) -> Bool {
        isID(word) && (MemberID(word)?.array ?? word).count >= longIDLengthMin
    }

    private static let longIDLengthMin = 8

    /// Whether a word certainly identifies a task, by name or by a long partial ID.
    package func namesTask(_ word: String) async throws -> Bool {
        if word == "@last" || word.hasPrefix("@last_") { return true }
        if Self.isLongID(word), (try? await task(word)) != nil { return true }
        if try await id(ofJob: word) != nil { return true }
        guard TaskFilter.isName(word) else { return false }
        return try await newestTask(named: word) != nil
    }

    /// The task whose ID ends with a Slurm job's number, if there is one.
    ///
    /// - Throws: `ServerError` that names the tasks, if there are several.
    package func task(ofJob number: Int) async throws -> TaskView? {
        guard let suffix = ShortID.suffix(ofJob: number) else { return nil }
        // The node may have matched the digits as an ID's prefix.
        return try await task(ifKept: suffix).flatMap { $0.id.hasSuffix(suffix) ? $0 : nil }
    }

    /// Resolves a job's number, or `NUMBER_INDEX`, unless the digits also begin or end an ID.
    private func id(ofJob word: String) async throws -> String? {
        let member = MemberID(word)
        let digits = member?.array ?? word
        guard let number = Int(digits), "\(number)" == digits,
            let job = try await task(ofJob: number), try await task(ifKept: digits) == nil
        else { return nil }
        return member.map { MemberID(array: job.id, index: $0.index).description } ?? job.id
    }

    /// Resolves a word like `NAME_17` to an array member's ID.
    ///
    /// If array `NAME` is a retry that does not include that index, the earlier arrays that it is a
    /// retry of are searched.
    private func memberID(named word: String) async throws -> String? {
        let fields = word.fields(separatedBy: "_")
        let name = fields.dropLast().joined(separator: "_")
        guard !Self.isLongID(word), TaskFilter.isName(name),
            let index = MemberID("0_\(fields.last ?? "")")?.index,
            let named = try await newestTask(named: name)
        else { return nil }
        named.announce()
        let ids = named.runs.map { MemberID(array: $0, index: index).description }
        guard ids.count > 1 else { return ids[0] }
        for id in ids where try await task(ifKept: id) != nil { return id }
        return ids[0]
    }

    /// Replaces `@last` with the last task's ID, also in `@last_17`.
    package static func expanded(_ word: String) throws -> String {
        if word.isEmpty { throw InvalidInput("'' is not a valid task ID; see: client list") }
        guard word == "@last" || word.hasPrefix("@last_") else { return word }
        guard let id = LastTask.id else {
            throw InvalidInput(
                "@last: you have submitted no task from this machine; see: client list")
        }
        return id + word.dropFirst("@last".count)
    }

    /// How many unfinished tasks the error for an ambiguous name lists.
    private static let candidatesShownMax = 5

    /// How many unfinished tasks are searched for a script with a given name.
    private static let suggestionScanMax = 200

    /// The newest task with a given name.
    private struct NamedTask {
        let name: String
        let id: String
        /// The IDs of the task, and of those that are one with it by retries, newest first.
        let runs: [String]
        /// How many tasks have the name, and how many of them are not among `runs`.
        let count, unrelatedCount: Int
        /// The submitter whose tasks were searched; `nil` for everyone.
        var submitter: String?
        /// Why another task may be newer, if a clock may have been wrong.
        var doubt: Namesake.Doubt?

        /// The tasks that were announced; one command may look a name up several times.
        private static let announced = Mutex<Set<String>>([])

        func announce() {
            guard unrelatedCount > 0, Self.announced.withLock({ $0.insert(id).inserted }) else {
                return
            }
            Output.notice(
                "\(count) tasks are named \(name); using the newest, \(id)"
                    + (doubt.map { "; \($0)" } ?? ""))
        }
    }

    private func newestTask(named name: String) async throws -> NamedTask? {
        func newest(of submitter: String?) async throws -> NamedTask? {
            let found = try await tasks(
                TaskFilter(names: [name]), submitter: submitter,
                window: TaskWindow(limit: Namesake.comparedCountMax), keeping: Namesake.init)
            guard let (id, doubt) = Namesake.newest(of: found.items, at: .now) else { return nil }
            let runs = Namesake.runs(of: id, among: found.items)
            let count = found.items.count + found.omittedCount
            let related =
                found.omittedCount > 0 ? runs.count : found.items.count { runs.contains($0.id) }
            return NamedTask(
                name: name, id: id, runs: runs, count: count, unrelatedCount: count - related,
                submitter: submitter, doubt: doubt)
        }
        guard let named = try await newest(of: nil) else { return nil }
        guard named.count > 1, let access = try? await access(), access.role == .user else {
            return named
        }
        return try await newest(of: access.name) ?? named
    }

    /// Finds an unfinished task by its script's name, such as `train` for `python train.py`.
    private func task(running word: String) async -> (id: String, script: String)? {
        guard !Self.isID(word) else { return nil }
        let open = try? await tasks(
            in: RunState.open, TaskFilter(), window: TaskWindow(limit: Self.suggestionScanMax)
        ) { task in
            let script = task.command.first {
                $0.split(separator: "/").last?.hasPrefix("\(word).") == true
            }
            return script.map { (id: task.id, script: $0) }
        }
        return open?.items.compactMap { $0 }.last.map { ($0.id, Shell.quoted($0.script)) }
    }

    private static func noTask(_ idOrName: String) -> ServerError {
        ServerError(
            status: 404, code: .notFound,
            message: "there is no task with the name or ID \(idOrName); see: client list --all")
    }
}

import Console
import ControlAPI
import Dispatch
import FileTrees
import Foundation
import Model

/// The downloads that have a journal, as seen from the folder in which a command was typed.
package struct RecordedDownloads {
    typealias Download = (file: JournalFile, header: JournalHeader)

    let folder: JournalFolder
    let user = LocalUser.current
    /// This machine's downloads, the latest first; `here` has those of this project or folder.
    let all, here: [Download]
    /// Those that other machines with the same home have made into folders of their own.
    let foreign: [Download]

    /// The shortest part of an ID that also selects a download into another folder.
    private static let longIDLengthMin = 8
    /// How long a command waits for the expiry, since a store may be on a server that hangs.
    private static let expiryPatience = DispatchTimeInterval.seconds(2)

    /// Reads the journals, without those that have expired.
    init() throws {
        guard let folder = user.journals else {
            throw ClientFailure("downloads are not recorded inside a task, or without HOME")
        }
        let (start, machine) = (user.start, user.machine)
        folder.stores.rediscover(inProject: start)
        StoreSurvey(folder).expire()
        var (own, foreign) = ([Download](), [Download]())
        for file in folder.files() {
            guard let header = file.header else { continue }
            if file.concerns(machine, as: header) {
                own.append((file, header))
            } else if header.root == start || header.start == start {
                foreign.append((file, header))
            }
        }
        (self.folder, self.foreign, all) = (folder, foreign, own)
        here = own.filter { $1.root == start || $1.start == start && Files.exists($1.root) }
    }

    /// Removes the versions that are too old, if that is due; every command calls this.
    package static func expireIfDue() {
        let user = LocalUser.current
        guard let folder = user.journals, StoreSurvey(folder).claimExpiry() else { return }
        let done = DispatchSemaphore(value: 0)
        Thread.detachNewThread {
            folder.stores.rediscover(inProject: user.start)
            StoreSurvey(folder).expire()
            done.signal()
        }
        _ = done.wait(timeout: .now() + expiryPatience)
    }

    /// The downloads of the last command here.
    func latest() throws -> [Download] {
        guard let last = here.first?.header else {
            throw ClientFailure(
                foreign.first.map { Self.text(onForeign: $0.header) }
                    ?? "there is no download into \(Shell.quoted(user.start)) to take back; for one into another folder, "
                    + "run this command where you fetched it; if you have moved this one, move it back first"
            )
        }
        return here.filter { $1.command == last.command }
    }

    /// The last download of the task or data set that `word` names.
    func named(_ word: String) throws -> Download {
        func hasName(_ download: Download) -> Bool {
            let header = download.header
            return word == header.name
                || MemberID(header.task).map { word == "\(header.name)_\($0.index)" } == true
        }
        func hasID(_ download: Download) -> Bool {
            download.header.task.hasPrefix(word) || download.header.task.hasSuffix(word)
        }
        let byID = (word.count < Self.longIDLengthMin ? here : here + all).filter(hasID)
        if let found = here.first(where: hasName) ?? byID.first(where: { $1.task == word }) {
            return found
        }
        if byID.isEmpty, let found = (here + all).first(where: { Self.isJob(word, $1.task) }) {
            return found
        }
        let tasks = byID.map(\.header.task).distinct
        guard tasks.count < 2 else {
            throw ClientFailure(
                "\(Shell.quoted(word)) matches the tasks \(tasks.abridged); give more of the ID")
        }
        if let found = byID.first { return found }
        throw ClientFailure(
            foreign.first { hasName($0) || hasID($0) }.map { Self.text(onForeign: $0.header) }
                ?? "there is no download of \(Shell.quoted(word)) into \(Shell.quoted(user.start)) to take back"
                + (here.map(\.header.label).distinct.nonEmpty.map {
                    "; the latest are of \($0.abridged)"
                } ?? ""))
    }

    static func text(onForeign header: JournalHeader) -> String {
        "the download of \(header.label) went to the machine \(header.machine), and can be taken back only there"
    }

    /// Whether a word is the job number of a task or array member.
    private static func isJob(_ word: String, _ task: String) -> Bool {
        let member = MemberID(word)
        guard let suffix = Int(member?.array ?? word).flatMap(ShortID.suffix) else { return false }
        return task.hasSuffix(suffix + (member.map { "_\($0.index)" } ?? ""))
    }
}

extension JournalHeader {
    /// The task or data set, as messages name it.
    var label: String { task.isEmpty ? "the data set \(name)" : Self.label(of: task, named: name) }

    static func label(of task: String, named name: String) -> String {
        let id = task.split(separator: "-").last ?? ""
        return name.isEmpty ? "task \(id)" : "\(name) (\(id))"
    }
}

extension JournalFile {
    var roughAge: String { DurationText.rough(max(age ?? .zero, .zero)) }
}

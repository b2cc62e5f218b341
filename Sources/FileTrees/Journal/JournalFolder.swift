import Glibc
import Model

/// Where a lock lies, by which its holder can be found.
package struct LockPlace {
    /// The locked file or folder.
    package let path: String
    /// The first locked byte.
    package let offset: Int

    package init(path: String, offset: Int = 0) { (self.path, self.offset) = (path, offset) }
}

/// The folder with the journals of a user's downloads, which no clone or task can supply.
package struct JournalFolder: Sendable {
    let path: String
    /// Where the versions of those downloads are.
    package let stores: VersionStores

    /// `F_OFD_SETLK`: such a lock belongs to its descriptor, and so also excludes other threads.
    private static let setLock: Int32 = 37

    /// Uses the folder at `path`, which is created when it is first written.
    package init(at path: String) { (self.path, stores) = (path, VersionStores(home: path)) }

    private var filesPath: String { "\(path)/downloads" }
    /// Has a file for each project, which names its latest attached run.
    var runsPath: String { "\(path)/runs" }

    /// Whether any download has used the folder.
    var exists: Bool { Files.exists(filesPath) }

    /// All journals, or those that may be of one task; the one that was written last comes first.
    package func files(of task: String? = nil) -> [JournalFile] {
        let ending = task.map(Self.ending) ?? ""
        return Files.names(in: filesPath).filter { $0.hasSuffix(ending) && !$0.contains(".") }
            .map { (Files.status("\(filesPath)/\($0)")?.modifiedNanoseconds ?? 0, $0) }
            .sorted(by: >).map { file(named: $1) }
    }

    func file(named name: String) -> JournalFile { JournalFile(path: "\(filesPath)/\(name)") }

    func newFile(of task: String) -> JournalFile {
        let random = String(UInt32.random(in: 0 ... .max), radix: 36)
        return file(named: "\(FileClock.now)-\(random)\(Self.ending(task))")
    }

    /// Locks the journals of one destination, until the result is released.
    ///
    /// It calls `wait` while another client has the lock. Where files cannot be locked, it goes on.
    func lock(_ root: String, wait: (LockPlace) throws -> Void) rethrows -> Descriptor? {
        if !exists { try? Files.makeDirectory(filesPath) }
        let place = LockPlace(
            path: "\(path)/lock", offset: Int(TreePath(real: root).stableHash >> 34))
        guard let file = Descriptor(path: place.path, O_RDWR | O_CREAT) else { return nil }
        var range = flock()
        (range.l_type, range.l_len) = (Int16(F_WRLCK), 1)
        range.l_start = off_t(place.offset)
        while fcntl(file.number, Self.setLock, &range) != 0, errno == EAGAIN || errno == EACCES {
            try wait(place)
            usleep(10_000)
        }
        return file
    }

    /// Keeps downloads out of a destination for as long as the result lives.
    package func hold(_ root: String, wait: (LockPlace) throws -> Void) rethrows -> AnyObject? {
        try lock(root, wait: wait)
    }

    /// Removes a journal and its versions; the caller holds its lock.
    func remove(_ file: JournalFile) {
        unlink(file.path)
        for store in stores.all { store.removeVersions(of: file.name) }
    }

    /// Removes journals and their versions; `wait` is called while a download has their folder.
    package func forget(_ files: [JournalFile], wait: (LockPlace) -> Void) {
        for (root, files) in Dictionary(grouping: files, by: { $0.header?.root ?? "/" }) {
            withExtendedLifetime(lock(root, wait: wait)) { for file in files { unlink(file.path) } }
        }
        StoreSurvey(self).expire()
    }

    // MARK: Attached runs

    /// Notes that an attached run begins in a project, so that `undo` can tell if it brings nothing.
    package func noteRun(_ label: String, in start: String) {
        guard exists else { return }
        mkdir(runsPath, 0o700)
        try? Files.write(text: label, to: runPath(in: start))
    }

    /// The label of a project's latest attached run, if that began after a download's last change.
    package func run(in start: String, after file: JournalFile) -> String? {
        guard let began = Files.status(runPath(in: start))?.modifiedNanoseconds,
            began > file.status?.modifiedNanoseconds ?? .max
        else { return nil }
        return Files.text(runPath(in: start))
    }

    /// Forgets a project's latest attached run.
    package func forgetRun(in start: String) { unlink(runPath(in: start)) }

    private func runPath(in start: String) -> String {
        "\(runsPath)/\(TreePath(real: start).stableHash)"
    }

    private static func ending(_ task: String) -> String {
        "-" + String(Array(task.utf8).fnv1a(), radix: 36)
    }
}

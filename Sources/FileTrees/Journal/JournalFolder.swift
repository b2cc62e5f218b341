import Glibc
import Model

/// The folder with the journals of a user's downloads, which no clone or task can supply.
package struct JournalFolder: Sendable {
    let path: String

    /// Beyond these bounds, the oldest journals go, with their versions.
    static let fileCountMax = 10_000
    static let sizeBytesMax: UInt64 = 1 << 30
    /// The time after which old versions are looked for, even if few have been added.
    private static let surveySeconds: Int64 = 600
    /// `F_OFD_SETLK`: such a lock belongs to its descriptor, and so also excludes other threads.
    private static let setLock: Int32 = 37

    /// Uses the folder at `path`, which is created when it is first written.
    package init(at path: String) { self.path = path }

    private var filesPath: String { "\(path)/downloads" }
    /// Has a link to each `VersionStore` on another file system.
    private var storesPath: String { "\(path)/stores" }

    /// All journals, or those that may be of one task; the one that was written last comes first.
    package func files(of task: String? = nil) -> [JournalFile] {
        let ending = task.map(Self.ending) ?? ""
        return Files.names(in: filesPath).filter { $0.hasSuffix(ending) && !$0.contains(".") }
            .map { (Files.status("\(filesPath)/\($0)")?.modifiedNanoseconds ?? 0, $0) }
            .sorted(by: >).map { JournalFile(path: "\(filesPath)/\($1)") }
    }

    func newFile(of task: String) -> JournalFile {
        let random = String(UInt32.random(in: 0 ... .max), radix: 36)
        return JournalFile(path: "\(filesPath)/\(FileClock.now)-\(random)\(Self.ending(task))")
    }

    /// Locks the journals of one destination, until the result is released.
    ///
    /// It calls `wait` while another client has the lock. Where files cannot be locked, it goes on.
    func lock(_ root: String, wait: () throws -> Void) rethrows -> Descriptor? {
        if !Files.exists(filesPath) { try? Files.makeDirectory(filesPath) }
        guard let file = Descriptor(path: "\(path)/lock", O_RDWR | O_CREAT) else { return nil }
        var range = flock()
        (range.l_type, range.l_len) = (Int16(F_WRLCK), 1)
        range.l_start = off_t(TreePath(real: root).stableHash >> 34)
        while fcntl(file.number, Self.setLock, &range) != 0, errno == EAGAIN || errno == EACCES {
            try wait()
            usleep(10_000)
        }
        return file
    }

    // MARK: Versions

    /// The store for versions on this folder's own file system.
    var ownStore: VersionStore { VersionStore(path: "\(Files.realPath(path))/versions") }

    /// All stores that can be reached now.
    var stores: [VersionStore] {
        [ownStore]
            + Files.names(in: storesPath).compactMap { Files.linkTarget("\(storesPath)/\($0)") }
            .filter { Files.exists($0) && Files.realPath($0) == $0 }.map(VersionStore.init)
    }

    /// Makes a store in a destination on another file system, which hard links cannot leave.
    func addStore(in destination: String) -> VersionStore? {
        let ours = try? OutputFolder.destination(destination).enterOurs("undo")
        // Other users and machines may share the destination, and each removes what it has no journal for.
        let name = "\(geteuid())-\(String(Files.inode(path), radix: 36))"
        guard let real = (try? ours?.enter(Array(name.utf8)))?.realPath else { return nil }
        try? Files.makeDirectory(storesPath)
        symlink("/\(real)", "\(storesPath)/\(real.stableHash)")
        return VersionStore(path: "/\(real)")
    }

    /// Removes a journal and its versions.
    func remove(_ file: JournalFile) {
        unlink(file.path)
        for store in stores { store.removeVersions(of: file.name) }
    }

    /// Counts newly kept bytes, and returns whether it is time for `prune`.
    func isSurveyDue(adding sizeBytes: UInt64, budgetBytes: UInt64) -> Bool {
        let (mark, now) = ("\(path)/surveyed", Int64(time(nil)))
        let fields = Files.text(mark)?.split(separator: " ").compactMap { Int64($0) } ?? []
        let (last, added) = (fields.first ?? 0, UInt64(clamping: fields.last ?? 0) + sizeBytes)
        let isDue = !(now - Self.surveySeconds...now).contains(last) || added >= budgetBytes / 100
        try? Files.write(text: isDue ? "\(now) 0" : "\(last) \(added)", to: mark)
        return isDue
    }

    /// Removes the journals and versions that are too old or too many.
    func prune() {
        // Journals come before their versions, so list them afterwards.
        let surveys = stores.map { ($0, $0.units) }
        var (ages, sizeBytes) = ([String: Duration](), UInt64(0))
        for (rank, file) in files().enumerated() {
            guard let status = file.status else { continue }
            let age = Duration.nanoseconds(FileClock.now - status.modifiedNanoseconds)
            sizeBytes += status.sizeBytes
            if age > VersionStore.smallLifetime || rank >= Self.fileCountMax
                || rank > 0 && sizeBytes > Self.sizeBytesMax
            {
                unlink(file.path)
            } else {
                ages[file.name] = age
            }
        }
        for (store, units) in surveys { store.prune(units, ages: ages) }
    }

    private static func ending(_ task: String) -> String {
        "-" + String(Array(task.utf8).fnv1a(), radix: 36)
    }
}

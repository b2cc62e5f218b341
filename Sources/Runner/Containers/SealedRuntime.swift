import CShims
import Foundation
import Glibc

/// A sealed in-memory copy of crun, used to create and start containers.
///
/// crun normally copies and re-executes itself at every start, so that no container can overwrite
/// its binary (CVE-2019-5736). Reusing one copy saves that step, a quarter of crun's work. Other
/// runtimes and wrapper scripts run from their files.
final class SealedRuntime: @unchecked Sendable {
    private let runtime: String
    private let lock = NSLock()
    /// The cached path to execute, valid while the runtime's files are unchanged.
    private var current: (path: String, files: FileStamps)?
    private var copies: [Descriptor] = []

    /// The maximum number of sealed copies of crun; each upgrade of crun adds a copy.
    ///
    /// Old copies are kept, since conmon may be about to execute one.
    private static let copiesMax = 16

    init(_ runtime: String) { self.runtime = runtime }

    /// The program to execute in place of the runtime; valid while this object lives.
    var path: String {
        lock.withLock {
            if let current, current.files.areCurrent { return current.path }
            let file = Files.realPath(runtime)
            var files = FileStamps()
            for path in Set([runtime, file]) { files.add(path) }
            let path = makeCopy(of: file) ?? runtime
            current = (path, files)
            return path
        }
    }

    private func makeCopy(of file: String) -> String? {
        guard copies.count < SealedRuntime.copiesMax, file.hasSuffix("/crun"),
            let program = Files.read(file), program.starts(with: [0x7F] + "ELF".utf8),
            let copy = Descriptor(magpie_sealed_file("crun", program, program.count))
        else { return nil }
        let path = "/proc/\(Files.linkTarget("/proc/self") ?? "")/fd/\(copy.number)"
        // The kernel or a security module may forbid executing the copy.
        guard (try? RuntimeVersion(of: runtime, copy: path))?.name == "crun" else { return nil }
        copies.append(copy)
        return path
    }
}

import CShims
import Glibc

extension Files {
    /// Listens on a socket that every user may open, in place of an earlier one.
    ///
    /// It is made at `draft`, so that nobody finds it before it has its mode.
    static func listenForAll(at path: String, draft: String) throws(RunnerError) -> Int32 {
        unlink(draft)
        let socket = magpie_listen(draft)
        guard socket >= 0, chmod(draft, 0o666) == 0, rename(draft, path) == 0 else {
            let failure = Files.failure("listen on", path)
            if socket >= 0 { close(socket) }
            throw failure
        }
        return socket
    }
}

import Glibc
package import Model
import OperatingSystem

extension NamedUser {
    /// Looks the UID up on this machine, which may block; `nil` unless it is someone else's.
    ///
    /// A UID without a name is nobody else's, and one with several names is that of each.
    package var mismatchHere: UserMismatch? {
        guard let holder = NameService.user(id)?.name, holder != name else { return nil }
        let own = NameService.entry(passwd(), { getpwnam_r(name, $0, $1, $2, $3) }) { $0.pw_uid }
        return own == id ? nil : UserMismatch(self, holder: holder)
    }
}

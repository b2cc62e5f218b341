import Glibc

/// Looks up users and groups through NSS; every call may block.
package enum NameService {
    /// The size limit for a passwd or group entry, in bytes; large, since a group's entry lists all
    /// its users.
    private static let entrySizeBytesMax = 16 << 20

    /// The name and the home folder of a user.
    package static func user(_ id: UInt32) -> (name: String, home: String)? {
        entry(passwd(), { getpwuid_r(id, $0, $1, $2, $3) }) {
            (String(cString: $0.pw_name), String(cString: $0.pw_dir))
        }
    }

    /// The name of a group.
    package static func groupName(_ id: UInt32) -> String? {
        entry(group(), { getgrgid_r(id, $0, $1, $2, $3) }) { String(cString: $0.gr_name) }
    }

    /// Calls a `get…_r` function, growing its buffer as needed, and converts the entry.
    package static func entry<Entry, Value>(
        _ empty: Entry,
        _ find: (
            UnsafeMutablePointer<Entry>, UnsafeMutablePointer<CChar>, Int,
            UnsafeMutablePointer<UnsafeMutablePointer<Entry>?>
        ) -> Int32, read: (Entry) -> Value
    ) -> Value? {
        var sizeBytes = 4_096
        while sizeBytes <= entrySizeBytesMax {
            let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: sizeBytes)
            defer { buffer.deallocate() }
            var entry = empty
            var result: UnsafeMutablePointer<Entry>?
            let status = find(&entry, buffer, sizeBytes, &result)
            guard status == ERANGE else { return result == nil ? nil : read(entry) }
            sizeBytes *= 4
        }
        return nil
    }
}

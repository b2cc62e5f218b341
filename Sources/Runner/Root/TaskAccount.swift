import Model

/// The user that a task runs as, with any passwd and group entries that must be added for it.
///
/// Programs such as `whoami`, git, ssh and Java fail for a user without a name or a home.
struct TaskAccount {
    let user: ProcessUser
    /// The new content of `/etc/passwd`; `nil` when the existing file will do.
    let passwd: [UInt8]?
    /// The new content of `/etc/group`; `nil` when the existing file will do.
    let group: [UInt8]?

    /// Looks up `wanted`, of the form `USER[:GROUP]`, in a container's file system; `nil` selects
    /// the root user.
    ///
    /// If set, `tree.account` overrides `wanted`, and `own` overrides the user's home directory.
    ///
    /// - Throws: `RunnerError` for a name that the container does not know.
    init(_ wanted: String?, in tree: RootTree, home own: String? = nil) throws(RunnerError) {
        var user = ProcessUser.root
        if let account = tree.account {
            // The submitter controls this passwd file, so take only the home directory from it.
            let passwd = tree.read("/etc/passwd", limit: UserLookup.fileSizeBytesMax) ?? []
            let lookup = UserLookup(passwd: String(decoding: passwd, as: UTF8.self), group: "")
            user = ProcessUser(
                user: account.user, group: account.group, otherGroups: account.otherGroups,
                home: (try? lookup.find("\(account.user)"))?.home ?? "/")
        } else if let wanted {
            user = try tree.user(wanted)
        }
        // The user may exist only in a directory service such as LDAP.
        let known = tree.account.flatMap { NameService.user($0.user) }
        let name = known?.name ?? (user.user == 0 ? "root" : "user\(user.user)")
        let home = own ?? known?.home ?? (user.user == 0 ? "/root" : "/home/\(name)")
        let added = TaskAccount.adding([user.user], to: "/etc/passwd", in: tree) {
            "\(name):x:\($0):\(user.group)::\(home):/bin/sh"
        }
        passwd = added ?? own.flatMap { TaskAccount.moving(user, to: $0, in: tree) }
        if added != nil || own != nil { user.home = home }
        group = TaskAccount.adding(
            [user.group] + (tree.account?.otherGroups ?? []), to: "/etc/group", in: tree
        ) { id in
            let known = tree.account == nil ? nil : NameService.groupName(id)
            return "\(known ?? (id == 0 ? "root" : "group\(id)")):x:\(id):"
        }
        self.user = user
    }

    /// The content of `/etc/passwd` with another home for a user; `nil` if nothing changes.
    private static func moving(_ user: ProcessUser, to home: String, in tree: RootTree) -> [UInt8]?
    {
        let (newline, colon) = (UInt8(ascii: "\n"), UInt8(ascii: ":"))
        guard user.home != home,
            let content = tree.read("/etc/passwd", limit: UserLookup.fileSizeBytesMax),
            content.count < UserLookup.fileSizeBytesMax
        else { return nil }
        return content.split(separator: newline).flatMap { line in
            var fields = line.split(separator: colon, omittingEmptySubsequences: false)
            if fields.count > 5, fields[2].elementsEqual("\(user.user)".utf8) {
                fields[5] = ArraySlice(home.utf8)
            }
            return fields.joined(separator: [colon]) + [newline]
        }
    }

    /// The content of a passwd or group file, with a line appended for each of `ids` that it lacks;
    /// `nil` if it lacks none, or is too large.
    private static func adding(
        _ ids: [UInt32], to file: String, in tree: RootTree, line: (UInt32) -> String
    ) -> [UInt8]? {
        let newline = UInt8(ascii: "\n")
        var content = tree.read(file, limit: UserLookup.fileSizeBytesMax) ?? []
        let listed = content.split(separator: newline).compactMap {
            $0.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false).dropFirst(2)
                .first
        }
        let missing = ids.filter { !listed.contains(ArraySlice("\($0)".utf8)) }
        guard !missing.isEmpty, content.count < UserLookup.fileSizeBytesMax else { return nil }
        if !content.isEmpty, content.last != newline { content.append(newline) }
        return content + missing.flatMap { line($0).utf8 + [newline] }
    }
}

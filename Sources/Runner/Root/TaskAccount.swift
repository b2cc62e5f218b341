import Model

/// The user that a task runs as, with the entries that its root file system lacks for that user.
///
/// Programs such as `whoami`, git, ssh and Java fail for a user without a name or a home.
struct TaskAccount {
    let user: ProcessUser
    /// The new content of `/etc/passwd`; `nil` when the existing file will do.
    let passwd: [UInt8]?
    /// The new content of `/etc/group`; `nil` when the existing file will do.
    let group: [UInt8]?

    /// Looks `USER[:GROUP]` up in a tree; `nil` stands for root.
    ///
    /// The tree's account overrides it.
    ///
    /// - Throws: `RunnerError` for a name that the tree does not know.
    init(_ wanted: String?, in tree: RootTree) throws(RunnerError) {
        var user = ProcessUser.root
        if let account = tree.account {
            // The root file system is the submitter's choice, so it has a say in the home alone.
            let passwd = tree.read("/etc/passwd", limit: UserLookup.fileSizeBytesMax) ?? []
            let lookup = UserLookup(passwd: String(decoding: passwd, as: UTF8.self), group: "")
            user = ProcessUser(
                user: account.user, group: account.group, otherGroups: account.otherGroups,
                home: (try? lookup.find("\(account.user)"))?.home ?? "/")
        } else if let wanted {
            user = try tree.user(wanted)
        }
        let name = user.user == 0 ? "root" : "user\(user.user)"
        let home = user.user == 0 ? "/root" : "/home/\(name)"
        passwd = TaskAccount.adding(
            "\(name):x:\(user.user):\(user.group)::\(home):/bin/sh", id: user.user,
            to: "/etc/passwd", in: tree)
        if passwd != nil { user.home = home }
        let groupName = user.group == 0 ? "root" : "group\(user.group)"
        group = TaskAccount.adding(
            "\(groupName):x:\(user.group):", id: user.group, to: "/etc/group", in: tree)
        self.user = user
    }

    /// A file's content with one more line; `nil` when it has the ID already, or is too large.
    private static func adding(
        _ line: String, id: UInt32, to file: String, in tree: RootTree
    ) -> [UInt8]? {
        let newline = UInt8(ascii: "\n")
        var content = tree.read(file, limit: UserLookup.fileSizeBytesMax) ?? []
        let number = Array("\(id)".utf8)
        let isListed = content.split(separator: newline).contains { entry in
            let fields = entry.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
            return fields.count > 2 && fields[2].elementsEqual(number)
        }
        guard !isListed, content.count < UserLookup.fileSizeBytesMax else { return nil }
        if !content.isEmpty, content.last != newline { content.append(newline) }
        return content + line.utf8 + [newline]
    }
}

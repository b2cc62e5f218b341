package import Model

extension TaskSpec {
    /// What other users see in place of the command: its program, and no argument.
    ///
    /// An image stands for its own entrypoint, to which even the command's first word is an argument.
    package var publicProgram: String {
        if options.entrypoint == nil, let image = rootfs.imageName { return "\(image)" }
        let word = ((options.entrypoint ?? []) + command.prefix(1)).first { !$0.isEmpty } ?? ""
        // By mistake, the word may be a whole command line, or `KEY=VALUE`.
        return String(decoding: word.utf8.prefix { $0 > 0x20 && $0 != 0x3D }, as: UTF8.self)
    }
}

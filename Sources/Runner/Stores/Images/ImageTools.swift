/// The programs that the image store uses, each with a bound on its time and its output.
struct ImageTools: Sendable {
    /// Where programs are looked for.
    let searchPath: [String]

    /// Finds a program.
    ///
    /// - Throws: `.missingProgram`, with the name of the Debian package that has it.
    func find(_ name: String, package: String) throws(ImageError) -> String {
        if let path = Programs.locate(name, in: searchPath) { return path }
        throw ImageError(
            .missingProgram, "\(name) is missing; install it with: apt-get install \(package)")
    }

}

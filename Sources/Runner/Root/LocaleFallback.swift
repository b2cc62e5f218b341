import Model

/// Substitutes a fallback for each of the submitter's locales that the container lacks.
///
/// With a missing locale, programs would fall back to `C` and treat each byte as a character.
enum LocaleFallback {
    private static let fallback = "C.UTF-8"
    private static let folder = "/usr/lib/locale"
    /// How much of `locale-archive` is searched; locale names start after about 11 KiB.
    private static let archiveStartSizeBytes = 256 << 10

    /// Replaces missing locales in the plan's environment; returns the first missing one.
    ///
    /// - Throws: If one of them would decide how the task sorts, or reads characters or numbers.
    static func apply(to plan: inout ContainerPlan) throws(ContainerFailure) -> String? {
        var missing: [String] = []
        let environment = plan.spec.environment
        let deciding = ["LC_COLLATE", "LC_CTYPE", "LC_NUMERIC"].compactMap { category in
            ["LC_ALL", category, "LANG"].lazy.compactMap { name in
                environment.last { $0.hasPrefix("\(name)=") }
            }.first
        }
        for setting in plan.spec.localVariables {
            let parts = setting.split(separator: "=", maxSplits: 1).map(String.init)
            guard parts.count == 2, parts[0] == "LANG" || parts[0].hasPrefix("LC_"),
                let index = plan.spec.environment.lastIndex(of: setting),
                !has(parts[1], in: plan.tree)
            else { continue }
            guard !plan.spec.isStrict || !deciding.contains(setting) else {
                throw ContainerFailure(
                    code: 125,
                    message: "the node lacks your locale \(parts[1]), and would sort and format "
                        + "differently; generate it on the nodes, or add: --env LC_ALL=\(fallback)")
            }
            plan.spec.environment[index] = "\(parts[0])=\(fallback)"
            missing.append(parts[1])
        }
        return missing.first
    }

    private static func has(_ name: String, in tree: RootTree) -> Bool {
        let stored = normalized(name)
        if ["C", "POSIX", normalized(fallback)].contains(stored) { return true }
        return [name, stored].contains { tree.entry("\(folder)/\($0)")?.isDirectory == true }
            || tree.read("\(folder)/locale-archive", limit: archiveStartSizeBytes)?
                .contains(Array("\0\(stored)\0".utf8)) == true
    }

    /// Normalizes a locale name as glibc does: `de_DE.UTF-8@euro` becomes `de_DE.utf8@euro`.
    private static func normalized(_ name: String) -> String {
        guard let dot = name.firstIndex(of: ".") else { return name }
        let end = name[dot...].firstIndex(of: "@") ?? name.endIndex
        let codeset = name[dot..<end].lowercased().filter { $0.isLetter || $0.isNumber }
        return "\(name[...dot])\(codeset)\(name[end...])"
    }
}

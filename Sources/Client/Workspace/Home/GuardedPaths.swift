import Console
import ControlAPI

/// The paths in the home that no result goes to unless the user has named them.
///
/// A file there would run code on this machine, or change who may log in.
struct GuardedPaths {
    private let names: [String]

    private static let usual = """
        .bash_aliases .bash_login .bash_logout .bash_profile .bashrc .bashrc.d .cshrc .inputrc .kshrc
        .login .logout .pam_environment .profile .tcshrc .xinitrc .xprofile .xsession .xsessionrc
        .zlogin .zlogout .zprofile .zshenv .zshrc .config/fish .local/share/bash-completion
        .git .git-credentials .gitattributes .gitconfig .config/git
        .aws .docker .forward .gnupg .k5login .kube .netrc .pgpass .rhosts .shosts .ssh
        .config/autostart .config/environment.d .config/systemd .local/share/systemd
        bin .local/bin .local/lib
        .cache .config/magpie .local/state/magpie .magpie
        """.split(whereSeparator: \.isWhitespace).map(String.init)

    init(in home: UserHome, _ variables: [String: String]) {
        let moved = ["XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME"].flatMap { name in
            ["magpie", "git"].compactMap { tool in variables[name].map { "\($0)/\(tool)" } }
        }
        let programs = (variables["PATH"] ?? "").fields(separatedBy: ":")
        names = Self.usual + (moved + programs).compactMap(home.name).filter { !$0.isEmpty }
    }

    /// Whether a file or link at this path below the home is guarded, or would be in a guarded one's way.
    func contains(_ name: String) -> Bool {
        names.contains { name.lies(in: $0) || $0.lies(in: name) }
            || name.hasPrefix(".") && LoginSearch.isKey(Array(name.utf8))
    }
}

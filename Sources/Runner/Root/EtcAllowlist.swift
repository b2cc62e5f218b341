import Foundation
import Glibc

/// The files in the host's `/etc` that tasks may see.
///
/// A file is shown only if it is listed here or `/usr` links to it, every user of the host can read
/// it, and neither its name nor its content marks it as a secret.
enum EtcAllowlist {
    /// Glob patterns for the entries of `/etc` that programs read by a fixed path.
    private static let patterns = [
        // The C library, shells and the distribution.
        "alternatives", "bash.bashrc", "debian_version", "ethertypes", "gai.conf", "group",
        "host.conf", "inputrc", "ld.so.cache", "ld.so.conf", "ld.so.conf.d", "locale.alias",
        "locale.conf", "localtime", "login.defs", "magic", "magic.mime", "manpath.config",
        "mime.types", "netconfig", "networks", "nsswitch.conf", "passwd", "profile", "protocols",
        "rpc", "services", "shells", "terminfo", "timezone", "*-release",
        // Trust stores and their policies.
        "ca-certificates", "ca-certificates.conf", "crypto-policies", "gnutls",
        // Language runtimes and libraries.
        "ImageMagick-*", "OpenCL", "R", "emacs", "fonts", "gdb", "ghostscript", "glvnd", "groff",
        "java", "java-*", "libibverbs.d", "maven", "mono", "mpich", "octave.conf", "openmpi",
        "papersize", "perl", "python[23]*", "sgml", "texmf", "vim", "vulkan", "xml",
        // HPC cluster software.
        "nccl.conf", "environment-modules", "lmod", "modulefiles",
    ]

    /// The CA trust stores, listed singly because their parent directories hold private keys.
    private static let nested = [
        "ssl/certs", "ssl/cert.pem", "ssl/ca-bundle.pem", "ssl/openssl.cnf", "pki/ca-trust",
        "pki/java", "pki/tls/certs", "pki/tls/cert.pem", "pki/tls/openssl.cnf",
    ]

    /// File names never copied from `/etc`: likely credentials, and files generated per task.
    private static let hiddenNames = [
        "private", "secrets", "*shadow*", "*.key", "*.keytab", "*.p12", "*.pfx", "*.password",
        "*.secret", "*credentials*", "*netrc", "*npmrc", "pip.conf", "gitconfig", "environment",
        "settings.xml", "settings-security.xml", "hosts", "hostname", "resolv.conf", "mtab",
    ]

    /// The allowlisted paths that exist on the host.
    static func paths(on host: String) -> [String] {
        let names = Files.names(in: "\(host)/etc").filter { matches($0, patterns) }
        return (names + nested + HostSoftware.moduleScripts).map { "/etc/\($0)" }
    }

    /// Whether a file or directory with this name is always hidden from tasks.
    static func isHidden(name: String) -> Bool { matches(name, hiddenNames) }

    /// Whether a file holds a private key in PEM, OpenSSH or OpenPGP form.
    static func holdsPrivateKey(_ content: Data) -> Bool {
        ["PRIVATE KEY-----", "PRIVATE KEY BLOCK-----"].contains {
            content.range(of: Data($0.utf8)) != nil
        }
    }

    private static func matches(_ name: String, _ patterns: [String]) -> Bool {
        patterns.contains { fnmatch($0, name, 0) == 0 }
    }
}

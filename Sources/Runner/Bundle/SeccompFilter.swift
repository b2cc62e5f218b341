import Glibc
import Seccomp

/// A compiled seccomp filter, shared by all tasks with the same capabilities.
///
/// crun accepts it in an annotation, which saves 2 to 3 ms of compiling per container.
struct SeccompFilter {
    /// The compiled BPF program.
    let program: [UInt8]

    /// The annotation that passes the filter to crun; other runtimes compile the rules themselves.
    ///
    /// Source: crun(1), "run.oci.seccomp_bpf_data".
    static let annotation = "run.oci.seccomp_bpf_data"

    /// The largest BPF program, in bytes; the kernel allows 4,096 instructions.
    private static let sizeBytesMax = 4_096 * 8

    /// Compiles an OCI configuration's `linux.seccomp` object for the architectures it names.
    ///
    /// System calls unknown to libseccomp are left out, as runtimes do.
    ///
    /// - Returns: `nil` if a rule can't be expressed; the runtime then handles the rules itself.
    init?(_ rules: OCIConfiguration.Seccomp) {
        guard let action = SeccompFilter.action(rules.defaultAction, errno: rules.defaultErrnoRet),
            let context = seccomp_init(action)
        else { return nil }
        defer { seccomp_release(context) }
        for name in rules.architectures {
            let token = seccomp_arch_resolve_name(name.dropFirst("SCMP_ARCH_".count).lowercased())
            guard token != 0, [0, -EEXIST].contains(seccomp_arch_add(context, token)) else {
                return nil
            }
        }
        for rule in rules.syscalls {
            guard SeccompFilter.add(rule, to: context) else { return nil }
        }
        guard let file = tmpfile() else { return nil }
        defer { fclose(file) }
        guard seccomp_export_bpf(context, fileno(file)) == 0,
            let bytes = Descriptor(borrowing: fileno(file)).read(
                limit: SeccompFilter.sizeBytesMax + 1),
            !bytes.isEmpty, bytes.count <= SeccompFilter.sizeBytesMax
        else { return nil }
        program = bytes
    }

    private static func add(_ rule: OCIConfiguration.SystemCallRule, to context: scmp_filter_ctx)
        -> Bool
    {
        guard let action = action(rule.action, errno: rule.errnoRet),
            let conditions = conditions(rule.args ?? [])
        else { return false }
        for name in rule.names {
            let number = seccomp_syscall_resolve_name(name)
            guard number != __NR_SCMP_ERROR else { continue }
            let status = seccomp_rule_add_array(
                context, action, number, UInt32(conditions.count), conditions)
            guard status == 0 else { return false }
        }
        return true
    }

    private static func action(_ name: String, errno: Int?) -> UInt32? {
        switch name {
        case "SCMP_ACT_ALLOW": 0x7FFF_0000
        case "SCMP_ACT_LOG": 0x7FFC_0000
        case "SCMP_ACT_ERRNO":
            0x0005_0000 | UInt32(truncatingIfNeeded: errno ?? Int(EPERM)) & 0xFFFF
        case "SCMP_ACT_KILL", "SCMP_ACT_KILL_THREAD": 0
        case "SCMP_ACT_KILL_PROCESS": 0x8000_0000
        default: nil
        }
    }

    /// Converts a rule's argument conditions for libseccomp, which allows one per argument.
    private static func conditions(_ arguments: [OCIConfiguration.ArgumentCondition])
        -> [scmp_arg_cmp]?
    {
        var conditions: [scmp_arg_cmp] = []
        for argument in arguments {
            guard argument.index < 6,
                let comparison = comparison(argument.op),
                !conditions.contains(where: { $0.arg == argument.index })
            else { return nil }
            conditions.append(
                scmp_arg_cmp(
                    arg: argument.index, op: comparison,
                    datum_a: argument.value ?? 0,
                    datum_b: argument.valueTwo ?? 0))
        }
        return conditions
    }

    private static func comparison(_ name: String) -> scmp_compare? {
        switch name {
        case "SCMP_CMP_NE": SCMP_CMP_NE
        case "SCMP_CMP_LT": SCMP_CMP_LT
        case "SCMP_CMP_LE": SCMP_CMP_LE
        case "SCMP_CMP_EQ": SCMP_CMP_EQ
        case "SCMP_CMP_GE": SCMP_CMP_GE
        case "SCMP_CMP_GT": SCMP_CMP_GT
        case "SCMP_CMP_MASKED_EQ": SCMP_CMP_MASKED_EQ
        default: nil
        }
    }
}

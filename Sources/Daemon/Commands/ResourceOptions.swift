import ArgumentParser

/// The options for countable resources, which `start`, `join` and `doctor` share.
struct ResourceOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            """
            Offer a countable resource, such as licence=4. For gpu, or another class of CDI \
            devices, offer at most this many (default: all GPUs in the CDI specs). Repeatable.
            """, valueName: "name=count"))
    var resource: [String] = []

    @Option(
        help: ArgumentHelp(
            """
            Read CDI device specs from this directory; a later one wins (default: /etc/cdi and \
            /var/run/cdi). Repeatable.
            """, valueName: "dir"),
        completion: .directory)
    var cdiDir: [String] = []
}

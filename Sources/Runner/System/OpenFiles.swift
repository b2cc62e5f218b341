import Model

/// This process's open-file limit; each container uses two descriptors here and two in the guard.
package enum OpenFiles {
    /// The limits with which the process was started; containers get the same.
    static let atStart: (soft: UInt64, hard: UInt64) = Ulimit.Kind.nofile.own

    /// Raises the soft limit to the hard one; the usual 1,024 allows only a few hundred tasks.
    package static func raise() { Ulimit.Kind.nofile.own.soft = atStart.hard }
}

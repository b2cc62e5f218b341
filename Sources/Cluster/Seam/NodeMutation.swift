package import Model

/// Rules of the node that tests break one by one: each must be noticed.
package enum NodeMutation: String, MutationSwitch {
    /// Starts what is made without another look at the lease.
    case startsUnchecked
    /// Counts tasks at their reservations, whatever they use.
    case ignoresMeasuredUse
}

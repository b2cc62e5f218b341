import Model

/// Known bugs of this and other replicated tables; tests enable them and must catch them.
package enum TableMutation: String, MutationSwitch {
    /// A causal context counts every dot below its highest dot as seen, even those of a truncated
    /// or lost message (delta_crdt_ex#65).
    case claimsBelowHighest
    /// A record that a peer lacks is treated as deleted (akka.net#8219).
    case readsAbsenceAsRemoval
    /// Collected tasks are not remembered, and so reappear (chitchat#121).
    case forgetsCollected
    /// A restarted replica resets its dot sequence but reuses its boot ID (riak_kv#679).
    case reusesOrigin
    /// A patch is applied to the wrong version of a row (phoenix_pubsub#111).
    case mergesWithGaps
    /// An older full record overwrites a newer one (phoenix_pubsub#148).
    case replacesByOlder
    /// A message that is too large for a datagram is silently dropped.
    case dropsOversized
    /// A submission's copies are counted when they are sent, not when they are acknowledged.
    case countsCopiesOnSend
    /// A complete chunk is collected even if its result is not yet folded into its array.
    case collectsUnfoldedChunks
    /// A parent is collected though a dependent has not ended.
    case collectsNeededParents
    /// A node collects the run whose files the schedule's next run needs.
    case collectsContinuedRun
    /// Collecting an array leaves its result pages and failed chunks in the table.
    case keepsPartsOfCollectedArrays
    /// When a record that stands for several skipped runs of a schedule is collected, only the
    /// first run is marked as collected.
    case forgetsSkippedRuns
    /// A task is collected like any other although nobody has fetched its results.
    case collectsUnfetchedTasks
    /// A node that is far behind asks every peer that it meets, and each sends the same records.
    case asksEveryPeer
    /// A push is acknowledged while its changes still wait in memory for their batch.
    case acknowledgesWaitingBatch
    /// The causal context that peers see includes changes that still wait in memory.
    case advertisesWaitingBatch
}

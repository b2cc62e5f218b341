/// Deliberate bugs in the node; the tests must catch each one.
package enum NodeMutation: String, MutationSwitch {
    /// Starts a created container without checking the lease again.
    case startsUnchecked
    /// Counts tasks' reservations and ignores their measured use.
    case ignoresMeasuredUse
    /// Claims as many tasks as their reservations allow, before measuring their real use.
    case skipsSlowStart
    /// Counts a task as failed when it was only killed to free memory for another task.
    case failsDisplacedTasks
    /// Treats all devices as free after a daemon restart.
    case forgetsInheritedDevices
    /// Treats all `--resource` counts as free after a daemon restart.
    case forgetsInheritedCounts
    /// Omits a task's outputs when closing the task on behalf of a holder that reported the outcome
    /// and was then lost.
    case closesWithoutOutputs
    /// Deletes a file tree once its grace period ends, although a task still refers to it.
    case dropsNamedTrees
    /// Acknowledges a submission before its inputs have been copied to other nodes.
    case acknowledgesBeforeCopy
    /// Makes no new copy of a file tree when a node that stores it is lost.
    case skipsRepair
    /// Runs a task's software whether or not the node has the system files that it needs.
    case ignoresSystemFiles
    /// Claims a task without the delay that applies when the node lacks its data.
    case ignoresMissingData
    /// Starts from the locally known checkpoint without asking peers for a newer one.
    case skipsCheckpointInquiry
    /// Records a periodic checkpoint before it is copied to another node.
    case recordsUncopiedCheckpoints
    /// Takes no checkpoint when an attempt ends.
    case skipsFinalCheckpoint
    /// Releases a task without waiting for the copy of its final checkpoint.
    case releasesBeforeCheckpointCopy
    /// Treats the folder of a killed program as a complete checkpoint.
    case trustsKilledPrograms
    /// Resumes from an older checkpoint without warning the user.
    case hidesCheckpointCaveat
    /// Discards a checkpoint that may be half-written, instead of keeping it for manual restore.
    case discardsDoubtfulFolders
    /// Merges the ranks' checkpoint folders without confirming that no folder has changed since it
    /// was read.
    case skipsRoundConfirmation
    /// Makes a final checkpoint without the lost ranks' files.
    case mergesWithoutLostRanks
    /// In a final checkpoint round, treats a rank that never started as lost.
    case takesUnstartedRanksAsLost
    /// Lets any task use room that is kept for another.
    case givesKeptRoomAway
    /// Preempts tasks for a higher-priority task even if they are not preemptible.
    case preemptsAnyTask
    /// Creates a preempting task's container while its victims still run.
    case startsBesideVictims
    /// Preempts another submitter's task without checking the resulting dominant shares.
    case preemptsWithoutShares
    /// Preempts a task for fair sharing while the same submitter's last preemption is unfinished.
    case preemptsOnStaleShares
    /// Lets every closed chunk free a slot for a new chunk, even if it was stopped or closed out of
    /// order.
    case countsStoppedChunks
    /// Closes a canceled array without closing its chunks.
    case endsArrayOnFlag
    /// Treats a chunk that the lock has collected as complete.
    case takesCollectedAsComplete
    /// Starts tasks without looking at their parents.
    case ignoresDependencies
    /// Decides a dependency by the parent's reported outcome, before the lock has committed it.
    case trustsReportedEnds
    /// Fails a task when its parent's record has not been replicated to this node yet.
    case takesUnknownParentAsCollected
    /// Starts a task that imports an array's outputs before this node has every chunk's result.
    case importsPartOfOutputs
    /// Evicts outputs although an unfinished task needs them as inputs.
    case evictsNeededOutputs
    /// Releases a collected chunk's file trees before its result page has arrived.
    case forgetsTreesOfUnpagedChunks
    /// Keeps claiming tasks that a bulk cancel in progress has selected.
    case skipsCancelHold
    /// Skips a scheduled run although one of its attempts has already begun.
    case skipsStartedRuns
    /// Starts a schedule's next run before the last has ended, although overlap is forbidden.
    case startsOverlappingRuns
    /// Starts every scheduled run that has a record, due or not.
    case trustsRunRows
    /// Closes a removed schedule without closing its next run.
    case removesScheduleOnFlag
    /// Starts a scheduled run that was due while its schedule was paused.
    case firesPausedRuns
    /// Trusts this node's wall clock, whatever its peers' clocks show.
    case trustsOwnClock
    /// When adding or resuming a schedule, trusts readings of the nodes' clocks that predate the
    /// request and may be stale.
    case trustsOldClockReadings
    /// Starts a delayed task at once.
    case ignoresStartTime
    /// Checks each task of a batch against its submitter's limits, but not their sum.
    case limitsIgnoreOwnBatch
    /// Goes on counting a task against its submitter's limits after it has ended.
    case limitsCountEndedTasks
    /// Accepts submissions beyond a limit of unfinished tasks.
    case ignoresTaskLimit
    /// Starts a rank as soon as its container exists, even if it is not in the roster.
    case startsOutsideRoster
    /// Reports rank 0's exit without waiting for the other ranks.
    case endsWithRankZero
    /// Lets a rank run on although its rank 0 was lost.
    case outlivesRankZero
    /// Holds some ranks' claims forever, although no node can take the remaining ranks.
    case neverGivesWay
    /// Claims ranks although too few nodes have room.
    case claimsWithoutRoom
    /// Preempts a task for a rank before all other ranks have a node.
    case preemptsBeforeRoster
    /// Claims tasks again after a daemon restart, although the node was drained.
    case forgetsDrain
    /// Stops a task at a drain's deadline although its restart policy forbids a rerun.
    case movesLastAttempts
    /// Stops a task at a drain's deadline although its checkpoint cannot be stored or copied.
    case movesUnsavedTasks
    /// Reports a program as stopped although it had exited before the stop.
    case ignoresExitBeforeStop
    /// Reports that it is drained while it still holds claims.
    case drainsWithoutWaiting
    /// Resumes a paused container under any lease, whether or not the session holds its claim.
    case resumesUnclaimed
    /// Treats a container as frozen while the runner may be about to thaw it.
    case trustsThawingContainers
    /// Gives a paused attempt up as soon as its node's session has expired.
    case hasNoPatience
    /// Gives a paused attempt up although no other node has room for its task.
    case dropsInVain
    /// Deletes the files of an attempt that was lost, dropped or stopped for another task.
    case deletesPartialFiles
    /// Deletes the files that an attempt could not store.
    case deletesUnstoredFiles
    /// Deletes a kept `/work` once it is stored as a tree, although no task refers to that tree.
    case trustsUnnamedTrees
    /// Deletes an array member's kept `/work` once its chunk is closed and folded.
    case deletesFoldersWithChunks
    /// Deletes a kept `/work` to free space, without noting that in the task's record.
    case removesFoldersSilently
    /// Stops the task that has written the most when the disk fills, even if it no longer grows.
    case stopsLargestTask
    /// Stops a task for a filling disk while other files are still being removed to make room.
    case stopsBeforeEvicting
    /// Goes on removing a stopped task's files when the disk is above its threshold again.
    case removesTooManyFiles
    /// Removes the last copy of an unfetched result for a task that is filling the disk.
    case evictsResultsForWriters
    /// Evicts a task's snapshots for room, including the newest and those being read.
    case evictsAnySnapshot
    /// Counts a failure right after a paused container resumes as the program's own fault.
    case blamesPausedTasks
    /// Evicts unfetched results as readily as fetched ones.
    case evictsUnfetchedResults
    /// Removes the last copy of an unfetched result without noting that in the task's record.
    case removesResultsSilently
    /// Promises a peer to keep a result while moving it off this node, then deletes it anyway.
    case dropsPromisedResults
    /// Keeps claiming an array's members although they keep failing right after they start on this
    /// node or GPU.
    case ignoresQuickFailures
    /// Stops claiming from an array whose members fail quickly, as if this node were at fault, even
    /// if they fail on all nodes.
    case backsOffAlone
    /// Assigns a GPU to a task although programs outside Magpie occupy it.
    case ignoresBusyGPUs
    /// Claims tasks despite a machine fault that prevents running them.
    case ignoresMachineFaults
    /// Claims tasks that need another architecture.
    case ignoresArchitecture
    /// Gives a task the other architecture although its files may hold programs.
    case movesUnsearchedFiles
    /// Treats a data set's tree as unreferenced, so that it may be deleted.
    case forgetsDataSets
    /// Drops its copy of a data set to make room, although fewer than two other nodes have one.
    case dropsDataCopies
    /// Leaves a task to the nodes that have its data for longer than a fetch would take.
    case outwaitsFetch
    /// Fails a task whose volume is missing here, although another node may have it.
    case failsOnMissingVolume
    /// Claims every task with a volume that it has just found missing.
    case forgetsMissingVolumes
    /// Keeps its usual steal delays, although the lock's leader has lengthened them.
    case ignoresStealFactor
    /// Starts a task although this node knows that it is held.
    case startsHeldTasks
    /// Reports an update of many tasks as done before it is on this node's disk.
    case answersUnstoredUpdates
    /// Confirms a new time limit before it is on this node's disk.
    case confirmsUnstoredLimit
    /// Stops a task at its submitted time limit, although it has confirmed another.
    case keepsOldTimer
    /// Takes an array's current `--max-parallel` for the bound beyond which no chunk has started.
    case endsArrayAtThrottle
    /// Records a message as sent before the service has accepted it.
    case marksBeforeSending
    /// Collects a task although its message has not been sent.
    case collectsBeforeMessage
    /// A node runs a task although the submitter's UID belongs to someone else there.
    case ignoresUserMismatch
    /// A node does all that follows from an event at once, however many tasks that concerns.
    case skipsBudget
    /// A node leaves a counted attempt open on its disk, and so counts it again after a restart.
    case countsAttemptsAgain
    /// A node accepts a task without the time limit that its submitter's limits give it.
    case ignoresTimeoutLimit
    /// A restarted daemon counts the part of an inherited container as the smallest possible.
    case forgetsInheritedParts
    /// A node gives out parts of a GPU that a task has to itself.
    case sharesWholeGPUs
    /// A node counts only the parts that were asked for, and not the GPU memory in use.
    case ignoresGPUMemoryUse
    /// A node that keeps room for a whole-card task goes on filling every GPU with parts.
    case emptiesNoGPU
    /// A node lets a held Slurm job start again in its container.
    case requeuesHeldJobsInPlace
    /// A node starts a requeued Slurm job without the files that it had written.
    case dropsRequeuedFiles
    /// A node lets a task complete although its results are not those of a local run.
    case completesWrongResults
    /// A node starts a member or a run of a sequence although it lacks the result of the one before.
    case skipsUnknownPredecessor
    /// A schedule's runs keep the version of a data set that the schedule was added with.
    case keepsFirstDataVersion
    /// A node that has moved to another address never returns.
    case forgetsUsualAddress
    /// A node that gets no datagrams does not say so.
    case ignoresClosedUDP
    /// A node does not say that it cannot connect to a peer.
    case ignoresFailedDials
}

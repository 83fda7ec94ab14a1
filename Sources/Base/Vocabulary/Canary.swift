#if CANARIES
import Synchronization

/// Bugs planted on purpose, to prove that the simulator finds such: each is a promise, broken.
///
/// They are in debug builds, and in release builds with `CANARIES=1` in the environment. None is in force unless it is chosen.
package enum Canary: UInt8, CaseIterable, Sendable {
    /// A follower acknowledges entries that are in its page cache only.
    case acknowledgesUnsynced = 1
    /// A vote is given without having been written down.
    case forgetsVote = 2
    /// A leader counts copies of an older term's entries (§5.4.2).
    case commitsOldTerm = 3
    /// A candidate with a shorter log is voted for (§5.4.1).
    case votesForShorterLog = 4
    /// Old entries are kept though the leader's differ (§5.3).
    case keepsConflict = 5
    /// A leader answers a linearizable read without having proved that it still leads (thesis §6.4).
    case readsWithoutProof = 6
    /// A session's ephemeral nodes outlive it.
    case keepsEphemerals = 7
    /// One event in eight is never told.
    case losesEvents = 8
    /// One topic in three is said to be made, and is not.
    case forgetsTopics = 9
    /// Nodes with a time to live have half of it.
    case expiresNodesEarly = 10
    /// Records are acknowledged, with acks=all, and shown to consumers while they are in the page cache only.
    case acknowledgesUnsyncedRecords = 11
    /// Access lists bar nobody from reading.
    case letsAnyoneRead = 12
    /// A start knows of a producer's batches only what a snapshot tells, and not what was written behind it.
    case forgetsProducers = 13
    /// A start after a crash does not look into the journal.
    case ignoresJournal = 14
    /// A leader counts what its followers have in their page caches only.
    case countsUnsyncedFollowers = 15
    /// A leader gives a follower more records though their histories differ (KIP-101).
    case ignoresHistories = 16
    /// The high watermark passes a replica that was proposed for the ISR, and may be in it already (KIP-497).
    case passesJoining = 17
    /// Who is not in sync is elected, though the topic forbids it.
    case electsAnyone = 18
    /// A member of a group gets partitions that another has not let go of.
    case givesUnreleased = 19
    /// Members and their offsets are answered for while the next coordinator may never hear of them.
    case answersUncommitted = 20
    /// A member of a classic group hears that all is well while the others share out what it has.
    case hidesRebalances = 21
    /// Readers of committed records are shown what is open yet.
    case showsOpenTransactions = 22
    /// A partition takes a transaction's first records without asking its coordinator (KIP-890).
    case opensUnverified = 23
    /// Who takes over a transactional id gets the epoch of the one before: neither is fenced.
    case keepsProducerEpochs = 24
    /// Offsets of a transaction count before it is committed.
    case countsOpenOffsets = 25
    /// Replicas stay in the ISR and ELR although their log directory is a copy or has an older storage epoch.
    case trustsRestoredDirectory = 26
    /// The controller elects a partition leader without comparing the replicas' logs.
    case electsWithoutEvidence = 27
    /// A follower truncates below its high watermark whenever the leader tells it to.
    case truncatesCommitted = 28
    /// A voter casts full votes although its log may be blank or restored from a backup.
    case trustsRestoredVoter = 29
    /// Journal corruption is forgotten if the broker crashes before it has told the controller.
    case forgetsJournalDamage = 30
    /// A log with missing or shortened segments opens as if it were complete.
    case ignoresMissingSegments = 31
    /// The response to an earlier ISR proposal is taken for the response to the pending one.
    case acceptsStaleISRResponse = 32
    /// Voters with the history from before a quorum recovery can rejoin the cluster.
    case acceptsOldHistory = 33
    /// A voter whose disk was replaced stays in the voter set under its old directory id.
    case keepsReplacedVoter = 34
    /// Voters are dialed only at the addresses in the metadata log, never at the configured ones.
    case ignoresNewAddresses = 35
    /// A batch that compaction has emptied still names its codec.
    case emptyBatchKeepsCodec = 36
    /// Compaction removes a transaction marker although an emptied batch of its transaction stays.
    case markerRemovedBeforeItsBatches = 37
    /// Compaction removes tombstones and markers that another replica has not received.
    case tombstonesIgnoreReplicas = 38
    /// A replica that has missed tombstones or markers continues its log instead of copying it again.
    case staleReplicaKeepsLog = 39
    /// A follower cannot append the batch that contains the leader's log start offset.
    case followerRefusesBatchAcrossStart = 40
    /// A fetch session keeps its permissions when the ACLs change.
    case keepsRevokedReads = 41
    /// A connection keeps its cached permissions when the ACLs change.
    case keepsRevokedGrants = 42
    /// A share acknowledgement is confirmed before its state write commits.
    case confirmsUnstoredAcknowledgement = 43
    /// A new partition leader drops the acquisition locks that it loads.
    case forgetsLocks = 44
    /// A new partition leader drops the tasks that are not due yet.
    case forgetsScheduledTasks = 45
    /// A scheduled task is delivered up to 200 ms early.
    case deliversEarly = 46
    /// The share coordinator accepts the writes of a fenced partition leader.
    case acceptsFencedShareWrites = 47
    /// A failed task is archived although the write of its dead letter has failed.
    case archivesWithoutDeadLetter = 48
    /// A share group with read_committed receives aborted records.
    case deliversAbortedRecords = 49
    /// A broker with stale metadata keeps its Kafka clients.
    case staleBrokerKeepsClients = 50
    /// A heartbeat's response confirms the metadata, although the broker has not applied it.
    case heartbeatCountsAsProgress = 51
    /// A leader waits for a stalled follower until `replica.lag.time.max.ms`.
    case keepsStalledFollower = 52
    /// The controller demotes no broker.
    case demotesNobody = 53
    /// A broker uses its own wall clock, whatever the voters' say.
    case trustsOwnClock = 54
    /// A segment is fsynced without writing its tail first.
    case syncsWithoutTail = 55
    /// A start uses a closed log's summary although the log has changed since.
    case trustsOutdatedSummary = 56
    /// Local retention deletes records that are not uploaded yet.
    case evictsBeforeUpload = 57
    /// A manifest is recorded although the upload of an object has failed.
    case ignoresFailedUploads = 58
    /// The controller records any upload, also a deposed leader's.
    case acceptsDeposedUploads = 59
    /// A replica leads although the bucket has records that it lacks.
    case leadsBehindBucket = 60
    /// Commit markers are written while a restore point takes its offsets.
    case splitsTransactions = 61
    /// Objects are deleted although a restored cluster holds a lease on them.
    case ignoresLeases = 62
    /// Remote reads do not name aborted transactions.
    case forgetsRemoteAborts = 63
        /// The schema registry responds from its copy of the state without catching up.
        case readsStaleSchemas = 64
        /// A member of a streams group gets a task that another member has not revoked.
        case givesUnrevokedTask = 65
        /// Recovery takes bytes for durable because it can read them, and does not write them again.
        case trustsPageCache = 66
        /// DeleteRecords removes records that a restore point in progress has yet to upload.
        case trimsDuringRestorePoint = 67
        /// `cluster status` does not report that unused objects cannot be deleted.
        case hidesRefusedDeletes = 68
        /// A new replica skips uploaded records that its local retention would keep.
        case skipsRetainedRecords = 69
        /// A restored cluster deletes the original's objects although another has taken them over too.
        case ignoresClaims = 70
        /// A compacted log is uploaded again whenever retention has deleted a segment.
        case uploadsAgainAfterRetention = 71
        /// One failed request restarts a whole upload.
        case restartsFailedUploads = 72
        /// A restore point waits for every partition, however long that takes.
        case waitsForEveryUpload = 73
        /// A partial restore point advances the partitions that share transactions with one that is behind.
        case splitsPartialTransactions = 74
        /// Dropping a restore point deletes objects that an earlier one uses.
        case thinsEarlierPoints = 75
        /// A collection deletes all packs of a tail but its last.
        case collectsUsedPacks = 95
        /// A deletion leaves its records in the packs of other partitions.
        case keepsErasedPacks = 96
        /// A mirror copies the records of aborted transactions.
        case mirrorsAbortedRecords = 76
        /// A redrive stores its position before its tasks are acknowledged.
        case storesRedrivePositionEarly = 77
        /// Each remote read downloads a whole block.
        case downloadsForEachFetch = 78
        /// A consumer keeps reading although it has not reached its coordinator for a session timeout.
        case keepsExpiredMembership = 79
        /// A consumer with concurrent handlers commits a finished record that follows an unfinished one.
        case confirmsUnfinishedRecords = 97
        /// An elected master continues while its ZooKeeper session is in doubt.
        case keepsDoubtfulLeadership = 80
        /// A follower acknowledges streamed records before they are durable.
        case acknowledgesUnsyncedStream = 81
        /// A partition that leaves a replication stream is not fetched again.
        case forgetsUnstreamedPartition = 82
        /// A planned leader change does not wait for the new leader to catch up.
        case skipsHandover = 83
        /// A new replica takes every producer in the log for active.
        case copyResetsAges = 84
        /// A start takes every producer in the snapshot for active.
        case restartResetsAges = 85
        /// A start takes the whole of a compacted log for dirty.
        case forgetsCompaction = 86
        /// A mirror deletes the records that its source has lost.
        case mirrorsLosses = 87
        /// The first machine of a list founds a cluster although the others do not respond.
        case foundsAmongSilentPeers = 92
        /// A second machine with the certificate of a node that has never started gets that node's id.
        case sharesUnstartedID = 93
        /// An empty machine replaces a node that has the only copy of a partition.
        case replacesOnlyCopy = 94
        /// A broker applies its own file's retention, although the others keep more.
        case appliesOwnRetention = 98
        /// A connection outlasts its user.
        case keepsDeletedUsers = 99
    /// A task's lock ends after its duration, although the member sends heartbeats.
    case expiresLiveLocks = 100
    /// A task's lock is extended, although the member's heartbeats have stopped.
    case extendsDeadLocks = 101
    /// A task that waits for a retry no longer holds back the later ones with its key.
    case releasesKeyInBackoff = 102
    /// A new partition leader does not rebuild the order by key.
    case forgetsKeyOrder = 103
    /// Bytes still count against the write budget after their fsync.
    case keepsSyncedBytes = 104

    /// One bit for each raw value.
    private static let chosen = Atomic<UInt64>(0)
        private static let chosenFrom64 = Atomic<UInt64>(0)

    /// Enables exactly this bug in the whole process, or none.
    package static func choose(_ canary: Canary?) { choose(all: canary.map { [$0] } ?? []) }

    /// Enables exactly these bugs in the whole process. Defences overlap, so some faults only show with several turned off.
    package static func choose(all canaries: [Canary]) {
        chosen.store(canaries.reduce(0) { $0 | 1 << UInt64($1.rawValue) }, ordering: .relaxed)
            chosenFrom64.store(canaries.reduce(0) { $0 | 1 << (Int($1.rawValue) - 64) }, ordering: .relaxed)
    }

    /// Whether this bug is enabled.
    @inline(__always)
    package var isChosen: Bool {
            let bits = rawValue < 64 ? Self.chosen.load(ordering: .relaxed) : Self.chosenFrom64.load(ordering: .relaxed)
            return bits & (1 &<< UInt64(rawValue)) != 0
        }
}
#else
/// The program that people run has no planted bugs: where one is asked for, the answer is compiled in.
@dynamicMemberLookup
@usableFromInline
package enum Canary {
    @usableFromInline package struct Absent {
        @inlinable @inline(__always) package init() {}
        @inlinable @inline(__always) package var isChosen: Bool { false }
    }

    @inlinable @inline(__always) package static subscript(dynamicMember name: StaticString) -> Absent { Absent() }
}
#endif

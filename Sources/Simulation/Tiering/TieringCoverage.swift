package typealias TieringCoverage = Coverage<TieringEvent>

/// What the readers of the ledger and `BackupPhases` have checked.
package enum TieringEvent: CaseIterable, Sendable {
    case localRead, remoteRead, remoteAbort, storageError, timeLookUp, deletion
    case lastingOutage, uncleanElection, disaster, drill, trial, emptyBucket, movedObjects
    case coldRead, lostObject, clone, leaseExpiry, standby, tieringDefault
}

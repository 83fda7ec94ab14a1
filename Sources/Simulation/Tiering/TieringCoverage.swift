package typealias TieringCoverage = Coverage<TieringEvent>

/// What a `TieringScenario` has checked.
package enum TieringEvent: CaseIterable, Sendable {
    case localRead, remoteRead, remoteAbort, storageError, timeLookUp, deletion
    case lastingOutage, uncleanElection, disaster, drill, emptyBucket
}

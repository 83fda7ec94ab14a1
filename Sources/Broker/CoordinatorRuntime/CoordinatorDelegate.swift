package import BrokerRuntime
package import Coordinators
package import Messages
package import Partitions
package import Vocabulary

/// What differs between the coordinators that a `CoordinatorRuntime` runs.
package protocol CoordinatorDelegate<Machine>: AnyObject {
    associatedtype Machine: CoordinatorMachine

    func makeMachine() -> Machine

    /// The broker's configuration may have changed.
    func configure(_ machines: [Machine])

    /// The machine's new records are appended. Its other output must be collected now.
    func didFlush(_ shard: CoordinatorShard<Machine>)

    /// The requests that wait in the machine must be failed with NOT_COORDINATOR.
    func didUnload(_ shard: CoordinatorShard<Machine>)

    /// Called every ten seconds while the loop has shards, and once after the last is gone.
    func publishMetrics(of machines: [Machine])
}

/// The group coordinator, as the writer of transaction markers sees it.
package protocol TransactionalOffsets: AnyObject {
    /// False while the partition's shard is loading, when it would miss the marker.
    func acceptsMarkers(on partition: Partition) -> Bool

    /// Ends the transaction in the shard, in the order in which the marker enters the log.
    /// - Returns: to be called with the offset after the marker, or with nil if the log did not take it.
    func apply(_ marker: WriteTxnMarkersRequest.WritableTxnMarker, to partition: Partition) -> (Offset?) ->
        Void
}

extension Caller {
    package init(id: UInt64, _ context: RequestContext) {
        // The client id is stored with each member, and begins its member id.
        var clientID = context.clientID ?? ""
        if clientID.utf8.count > 255 { clientID = String(clientID.unicodeScalars.prefix(255)) }
        self.init(id: id, version: context.version, clientID: clientID, host: "/\(context.origin.address)")
    }
}

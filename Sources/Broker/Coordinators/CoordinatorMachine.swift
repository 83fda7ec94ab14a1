package import Metadata
package import Vocabulary
package import Wire

/// A coordinator's state that lies on one partition of a topic: groups on `__consumer_offsets`, transactions on `__transaction_state`.
///
/// Pure: time comes with `turn`, records and answers leave in `takeRecords` and `takeAnswers`. What is decided holds at once here; the runtime
/// keeps answers back until the records are committed, and drops the whole machine when they will not be: another reads them anew.
package protocol CoordinatorMachine: AnyObject {
    var image: ClusterImage { get set }
    /// During a replay, the timestamp is that of the records which follow.
    func turn(to now: Moment)

    /// What earlier coordinators wrote, in its order.
    /// - Throws: if the record is malformed, or has an unknown type, version or state. The machine must then be discarded.
    func replay(_ record: CoordinatorRecord) throws(WireError)
    /// A producer's transaction ended there.
    func replayEnd(of producerID: Int64, isCommit: Bool)
    /// All is replayed. Off the loop: it may take long.
    /// - Returns: whether to call again.
    func prepare() -> Bool
    /// This broker coordinates from now on.
    func wake()

    /// To be appended in this order.
    func takeRecords() -> [CoordinatorRecord]

    /// When to call `advance` at the latest.
    var nextDeadline: Instant? { get }
    func advance()
    /// Nothing could be written for a while, and nobody was served: that is nobody's fault.
    func excuseDelay()
}

/// Who asks: the runtime's mark for a request, and what its answer depends on.
package struct Caller: Sendable {
    package let id: UInt64
    package let version: Int16
    package let clientID: String
    package let host: String

    package init(id: UInt64, version: Int16, clientID: String, host: String) {
        self.id = id
        self.version = version
        self.clientID = clientID
        self.host = host
    }
}

/// The response to a request that a machine may complete later.
package struct CoordinatorAnswer<Response: Sendable>: Sendable {
    package let caller: Caller
    package let message: Response

    package init(caller: Caller, message: Response) {
        self.caller = caller
        self.message = message
    }
}

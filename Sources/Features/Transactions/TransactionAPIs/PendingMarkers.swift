import Messages
import Replication
import Requests
import Vocabulary

/// One partition of one marker, by its position in a WriteTxnMarkers request and its response.
struct MarkerTarget {
    let marker: Int
    let topic: Int
    let position: Int
    /// The partition index.
    let index: Int32

    static func all(in request: WriteTxnMarkersRequest) -> [MarkerTarget] {
        var targets: [MarkerTarget] = []
        for (marker, asked) in request.markers.enumerated() {
            for (topic, asked) in asked.topics.enumerated() {
                for (position, index) in asked.partitionIndexes.enumerated() {
                    targets.append(
                        MarkerTarget(marker: marker, topic: topic, position: position, index: index))
                }
            }
        }
        return targets
    }
}

extension WriteTxnMarkersResponse {
    /// Visits the error codes in the order of the request.
    mutating func visitErrorCodes(_ visit: (inout Int16) -> Void) {
        for marker in markers.indices {
            for topic in markers[marker].topics.indices {
                for position in markers[marker].topics[topic].partitions.indices {
                    visit(&markers[marker].topics[topic].partitions[position].errorCode)
                }
            }
        }
    }
}

extension WriteTxnMarkersRequest {
    mutating func addToLastMarker(_ partition: TopicPartition) {
        let marker = markers.count - 1
        if markers[marker].topics.last?.name.exact != partition.topic.exact {
            markers[marker].topics.append(WritableTxnMarkerTopic(name: partition.topic))
        }
        markers[marker].topics[markers[marker].topics.count - 1].partitionIndexes.append(partition.partition)
    }
}

/// A WriteTxnMarkers request whose markers wait to be committed.
final class PendingMarkers: CommitWaiter {
    var commitWait: CommitWait = CommitWait()
    /// The appends that have not completed, and one while the handler starts them.
    var appendsLeft: Int = 1
    private var response: WriteTxnMarkersResponse
    private let reply: Reply<WriteTxnMarkersResponse>
    /// By tag.
    private var awaited: [MarkerTarget] = []

    init(_ response: WriteTxnMarkersResponse, _ reply: Reply<WriteTxnMarkersResponse>) {
        self.response = response
        self.reply = reply
    }

    func tag(for target: MarkerTarget) -> Int {
        awaited.append(target)
        return awaited.count - 1
    }

    func fail(_ target: MarkerTarget, _ error: ErrorCode) {
        response.markers[target.marker].topics[target.topic].partitions[target.position].errorCode =
            error.rawValue
    }

    func commitFailed(tag: Int, _ code: ErrorCode, _ message: String) { fail(awaited[tag], code) }
    func commitWaitEnded() { if appendsLeft == 0 { reply.send(response, ifTooLarge: .policyViolation) } }
}

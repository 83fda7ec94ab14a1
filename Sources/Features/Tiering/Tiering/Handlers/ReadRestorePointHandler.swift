package import BrokerRuntime
import CommitLog
package import Messages
import Metadata
package import Requests
package import Replicas
package import Vocabulary

/// ReadRestorePoint (9010): returns or verifies the next batches of one partition in a restore point.
package final class ReadRestorePointHandler: AnyBrokerHandler {
    private let reader: PointReader

    package init(loop: ControlEnvironment) { reader = PointReader(loop: loop) }

    /// It reads any topic, with the broker's credentials and at a location of the caller's choice.
    package static func accesses(of request: ReadRestorePointRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster), .clusterAction]
    }

    package static func errorResponse(to request: ReadRestorePointRequest, _ error: ErrorCode, version: Int16)
        -> ReadRestorePointResponse
    {
        var response = ReadRestorePointResponse()
        response.errorCode = error.rawValue
        return response
    }

    package func handle(_ request: ReadRestorePointRequest, _ reply: Reply<ReadRestorePointResponse>) {
        var order = PointReader.Order()
        (order.location, order.history, order.point) = (request.url, request.history, request.point)
        (order.verifiesOnly, order.isForced) = (request.verifyOnly, request.force)
        (order.leaseHolder, order.releasesLease) = (request.leaseHolder, request.releasesLease)
        if request.partition >= 0 {
            order.position = (
                TopicIDPartition(topic: request.topicId, partition: request.partition), Offset(request.offset)
            )
        }
        reader.read(order) { result in
            var response = ReadRestorePointResponse()
            switch result {
            case .failure(let error):
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            case .success(let page):
                (response.nextOffset, response.byteCount) = (page.next?.value ?? -1, page.byteCount)
                (response.records, response.damage) = (page.records, page.damage)
                response.abortedTransactions = page.aborted.map {
                    var range = ReadRestorePointResponse.AbortedRange()
                    (range.producerId, range.firstOffset) = ($0.producerID, $0.firstOffset.value)
                    return range
                }
            }
            reply.send(response)
        }
    }
}

import BrokerRuntime
import CommitLog
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// ReadRestorePoint (9010): returns or verifies the next batches of one partition in a restore point.
final class ReadRestorePointHandler: AnyBrokerHandler {
    private let reader: PointReader

    init(loop: ControlEnvironment) { reader = PointReader(loop: loop) }

    /// It reads any topic, with the broker's credentials and at a location of the caller's choice.
    static func accesses(of request: ReadRestorePointRequest, version: Int16) -> [Access] {
        [Access(.alter, .cluster), .clusterAction]
    }

    func handle(_ request: ReadRestorePointRequest, _ reply: Reply<ReadRestorePointResponse>) {
        var order = PointReader.Order()
        (order.location, order.history, order.point) = (request.url, request.history, request.point)
        (order.verifiesOnly, order.isForced) = (request.verifyOnly, request.force)
        (order.leaseHolder, order.releasesLease) = (request.leaseHolder, request.releasesLease)
        if request.partition >= 0 {
            order.position = (
                TopicIDPartition(topic: request.topicId, partition: request.partition), Offset(request.offset)
            )
        }
        order.others = request.alsoVerify.prefix(PointReader.othersMax).map {
            TopicIDPartition(topic: $0.topicId, partition: $0.partition)
        }
        reader.read(order) { result in
            var response = ReadRestorePointResponse()
            switch result {
            case .failure(let error):
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            case .success(let page):
                (response.nextOffset, response.byteCount) = (page.next?.value ?? -1, page.byteCount)
                (response.records, response.damage, response.intactBytes) = (
                    page.records, page.damage, page.intactBytes
                )
                response.abortedTransactions = page.aborted.map {
                    .init(producerId: $0.producerID, firstOffset: $0.firstOffset.value)
                }
            }
            reply.send(response)
        }
    }
}

extension ReadRestorePointResponse: ErrorCodeResponse {}

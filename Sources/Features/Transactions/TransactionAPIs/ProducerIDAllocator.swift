import BrokerRuntime
import Metadata
import Partitions
import Replicas

enum ProducerIDRequest: LoopMessage {
    /// One id, for an idempotent producer. Nil: the controller is unavailable.
    case nextProducerID(LoopCallback<Int64?>)
    /// A `ProducerIDBlock`, for the transaction coordinator on that data loop.
    case producerIDsWanted(LoopID)
}

struct ProducerIDBlock: LoopMessage {
    /// Empty if the controller is unavailable.
    let ids: Range<Int64>
}

/// Hands out producer ids, which it gets from the controller in blocks.
final class ProducerIDAllocator {
    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private var block: Range<Int64> = 0..<0
    private var waiting: [LoopCallback<Int64?>] = []
    private var isRequesting: Bool = false

    init(loop: ControlEnvironment, controller: ControllerClient) {
        self.loop = loop
        self.controller = controller
    }

    func handle(_ request: ProducerIDRequest) {
        switch request {
        case .nextProducerID(let callback):
            if loop.image.hasLeftBehind(producerIDs: block) { block = 0..<0 }
            waiting.append(callback)
            serveWaiting()
        case .producerIDsWanted(let id):
            requestBlock { [loop] in loop.post(Mail(ProducerIDBlock(ids: $0), to: id)) }
        }
    }

    private func serveWaiting() {
        let count = min(waiting.count, block.count)
        for callback in waiting.prefix(count) { loop.post(callback.mail(block.removeFirst())) }
        waiting.removeFirst(count)
        if waiting.isEmpty || isRequesting { return }
        isRequesting = true
        requestBlock { [unowned self] ids in
            (isRequesting, block) = (false, ids)
            guard ids.isEmpty else { return serveWaiting() }
            for callback in waiting { loop.post(callback.mail(nil)) }
            waiting = []
        }
    }

    /// - Parameter completion: receives an empty range if the controller is unavailable.
    private func requestBlock(completion: @escaping (Range<Int64>) -> Void) {
        controller.submit(.allocateProducerIDs(loop.nodeID, epoch: loop.brokerEpoch)) { outcome in
            guard case .done(.producerIDsAllocated(let first, let count)) = outcome else {
                return completion(0..<0)
            }
            completion(first..<first + Int64(count))
        }
    }
}

import Loops
import Messages
import Metadata
import Partitions
import Vocabulary

/// Producer ids of this broker's own, taken from the controller a thousand at a time.
struct ProducerIDBlock {
    var next: Int64 = 0
    var end: Int64 = 0
    /// Who waits for the next block.
    var waiting: [ReplyTicket] = []
    var isAsking = false

    /// Those who need not wait any longer, with their ids; all at once, since any number may wait.
    mutating func takeReady() -> [(ticket: ReplyTicket, id: Int64)] {
        let count = min(waiting.count, Int(end - next))
        if count == 0 { return [] }
        let ready = zip(waiting, next..<next + Int64(count)).map { ($0, $1) }
        waiting.removeFirst(count)
        next += Int64(count)
        return ready
    }
}

/// InitProducerId (22), for idempotent producers. Source: KIP-98, KIP-360.
extension ControlLoop {
    func handleInitProducerId(_ request: InitProducerIdRequest, _ ticket: ReplyTicket) {
        // A producer that has an id names its epoch too. It gets a new id all the same, as from Kafka:
        // without a transactional id nobody could tell whether it is the one the id was given to, and a
        // bumped epoch would fence that one.
        guard (request.producerId == -1) == (request.producerEpoch == -1) else {
            return refuse(ticket, .invalidRequest)
        }
        producerIDs.waiting.append(ticket)
        answerProducers()
    }

    private func answerProducers() {
        for (ticket, id) in producerIDs.takeReady() {
            var response = InitProducerIdResponse()
            response.producerId = id
            response.producerEpoch = 0
            reply(ticket, response)
        }
        if producerIDs.waiting.isEmpty || producerIDs.isAsking { return }
        producerIDs.isAsking = true
        submit(.allocateProducerIDs(broker.config.nodeID, epoch: brokerEpoch)) { [unowned self] outcome in
            producerIDs.isAsking = false
            switch outcome {
            case .done(.producerIDsAllocated(let first, let count)):
                (producerIDs.next, producerIDs.end) = (first, first + Int64(count))
                answerProducers()
            case .done(let reply): invariantFailed("unexpected response to a producer id allocation: \(reply)")
            // Whatever it is, it passes, and this is what all clients take for that: others are fatal to some.
            case .refused, .timedOut: refuseProducers(.coordinatorLoadInProgress)
            }
        }
    }

    /// A block of their own for the transactions that a data loop coordinates.
    func allocateProducerIDs(for loop: LoopID) {
        submit(.allocateProducerIDs(broker.config.nodeID, epoch: brokerEpoch)) { [unowned self] outcome in
            var ids: Range<Int64> = 0..<0
            if case .done(.producerIDsAllocated(let first, let count)) = outcome { ids = first..<first + Int64(count) }
            emit(.post(.data(.producerIDs(ids), to: loop)))
        }
    }

    private func refuseProducers(_ code: ErrorCode) {
        let waiting = producerIDs.waiting
        producerIDs.waiting = []
        for ticket in waiting { refuse(ticket, code) }
    }

    private func refuse(_ ticket: ReplyTicket, _ code: ErrorCode) {
        var response = InitProducerIdResponse()
        response.errorCode = code.rawValue
        response.producerId = -1
        response.producerEpoch = -1
        reply(ticket, response)
    }
}

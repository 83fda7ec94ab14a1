import BrokerRuntime
import Requests
import Vocabulary
import Wire

/// Sends the state reads or writes of all queues of a loop, with one request in flight to each broker.
///
/// An item is built only when its request leaves, so it includes every change up to then.
final class StateBatcher<Request: RequestMessage, Item: Message, Outcome> {
    struct Submission {
        let build: () -> Item
        /// Receives nil if there is no response.
        let completion: (Outcome?) -> Void
    }

    private static var requestBytesMax: Int { 1 << 20 }

    private let loop: LoopEnvironment
    private let client: ShareStateClient
    private let purpose: PeerPurpose
    private let makeRequest: ([Item]) -> Request
    private let outcomes: (Request.Response) -> [Outcome]
    private var waiting: [BrokerID: ArraySlice<Submission>] = [:]
    private var inFlight: Set<BrokerID> = []
    private var isFlushPosted: Bool = false

    init(
        loop: LoopEnvironment, client: ShareStateClient, purpose: PeerPurpose,
        request: @escaping ([Item]) -> Request, outcomes: @escaping (Request.Response) -> [Outcome]
    ) {
        (self.loop, self.client, self.purpose) = (loop, client, purpose)
        (makeRequest, self.outcomes) = (request, outcomes)
    }

    func submit(for group: String, _ submission: Submission) {
        let broker = client.coordinator(of: group) ?? .none
        waiting[broker, default: []].append(submission)
        if !inFlight.contains(broker) { postFlush() }
    }

    /// Through the mailbox, which comes after the other requests of this turn.
    private func postFlush() {
        if isFlushPosted { return }
        isFlushPosted = true
        loop.post(LoopCallback<Void>(on: loop.id) { [unowned self] in flush() }.mail(()))
    }

    private func flush() {
        isFlushPosted = false
        for broker in waiting.keys.sorted() where inFlight.insert(broker).inserted {
            var rest = waiting.removeValue(forKey: broker)!
            var (sent, items, bytes): ([Submission], [Item], Int) = ([], [], 0)
            while bytes < Self.requestBytesMax, let next = rest.popFirst() {
                sent.append(next)
                items.append(next.build())
                if !rest.isEmpty { bytes += items[items.count - 1].size(version: 0) }
            }
            if !rest.isEmpty { waiting[broker] = rest + (waiting[broker] ?? []) }
            client.call(makeRequest(items), to: broker == .none ? nil : broker, for: purpose) {
                [unowned self, sent] response in
                inFlight.remove(broker)
                let results = response.map(outcomes) ?? []
                for (index, submission) in sent.enumerated() {
                    submission.completion(results.count == sent.count ? results[index] : nil)
                }
                if waiting[broker] != nil { postFlush() }
            }
        }
    }
}

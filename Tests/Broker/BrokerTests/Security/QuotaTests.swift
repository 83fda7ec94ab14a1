import MessageTestSupport
import Messages
import Metadata
import Synchronization
import Testing
import Vocabulary
import Wire

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

struct QuotaTests {
    private static let start: Instant = Instant(nanoseconds: 0)
    private let record: String = String(repeating: "x", count: 5000)

    private func set(_ key: QuotaKey, _ value: Double?, in harness: LoopHarness) {
        harness.broker.topology.update {
            $0.image.replay(
                .clientQuotaSet(QuotaEntity(clientID: .named("test")), key, value: value),
                at: $0.image.lastOffset + 1)
        }
    }

    @Test func `connections on all loops share a producer's quota, and are paused for the debt`() throws {
        let harness = LoopHarness(loops: 2)
        let produce = makeProduce(try harness.addTopic("t"), makeBatch([record]))
        set(.producerByteRate, 1000, in: harness)
        let (first, second) = (harness.connect(loop: 0), harness.connect(loop: 1))
        #expect(try harness.ask(produce, from: first).throttleTimeMs == 0)
        #expect((100...400).contains(try harness.ask(produce, from: second).throttleTimeMs))
        let delay = try harness.ask(produce, from: first).throttleTimeMs
        #expect((5200...5600).contains(delay))
        harness.send(MetadataRequest(), from: first)
        harness.advance(milliseconds: Int64(delay) - 10)
        #expect(try harness.answer(to: MetadataRequest.self, from: first) == nil)
        harness.advance(milliseconds: 20)
        #expect(try harness.answer(to: MetadataRequest.self, from: first) != nil)
        #expect(harness.broker.quotas.throttled.map(\.group.clientID) == ["test"])
    }

    @Test func `removing a quota frees open connections`() throws {
        let harness = LoopHarness()
        let produce = makeProduce(try harness.addTopic("t"), makeBatch([record, record, record]))
        set(.producerByteRate, 1, in: harness)
        let peer = harness.connect()
        #expect(try harness.ask(produce, from: peer).throttleTimeMs > 3_600_000)
        set(.producerByteRate, nil, in: harness)
        harness.advance(milliseconds: 1100)
        for _ in 0..<3 { #expect(try harness.ask(produce, from: peer).throttleTimeMs == 0) }
    }

    @Test func `a new connection gets its response at once, and is then muted for the whole debt`() throws {
        let harness = LoopHarness()
        let topic = try harness.addTopic("t")
        let produce = makeProduce(topic, makeBatch([record, record, record]))
        set(.producerByteRate, 1000, in: harness)
        let delay = try harness.ask(produce, from: harness.connect()).throttleTimeMs
        let again = harness.connect()
        let debt = try harness.ask(produce, from: again).throttleTimeMs
        #expect(debt > delay)
        harness.send(produce, from: again)
        harness.advance(milliseconds: Int64(debt) - 10)
        #expect(topic.partition(0)?.logEnd == 6)
        harness.advance(milliseconds: 20)
        #expect(try harness.answer(to: ProduceRequest.self, from: again) != nil)
    }

    @Test func `a request that throttling delays past the session's end is still served`() throws {
        let harness = LoopHarness { $0.security.listeners["PLAINTEXT"] = .plain(sessionMs: 1000) }
        let produce = makeProduce(try harness.addTopic("t"), makeBatch([record, record, record]))
        set(.producerByteRate, 1000, in: harness)
        let peer = harness.connect()
        try harness.logIn("alice", from: peer)
        let delay = try harness.ask(produce, from: peer).throttleTimeMs
        harness.send(MetadataRequest(), from: peer)
        harness.advance(milliseconds: Int64(delay) + 10)
        #expect(try harness.answer(to: MetadataRequest.self, from: peer) != nil)
        harness.advance(milliseconds: 1000)
        harness.send(MetadataRequest(), from: peer)
        #expect(peer.connection.isClosing)
    }

    @Test func `a consumer gets its rate, even if it reconnects for every fetch`() throws {
        let harness = LoopHarness()
        let topic = try harness.addTopic("t")
        let producer = harness.connect()
        for _ in 0..<40 { _ = try harness.ask(makeProduce(topic, makeBatch([record])), from: producer) }
        set(.consumerByteRate, 5000, in: harness)
        var offset: Int64 = 0
        for _ in 0..<100 {
            let response = try harness.ask(makeFetch(topic, from: offset), from: harness.connect())
            let count = try values(response.responses[0].partitions[0].records).count
            #expect(count == 1 || count == 0 && response.throttleTimeMs > 0)
            offset += Int64(count)
            harness.advance(milliseconds: 100)
        }
        // Ten seconds of burst, and ten that have passed.
        #expect((19...21).contains(offset))
    }

    @Test func `request time is limited, by at most one window for each request`() throws {
        let clock = Atomic<Int64>(0)
        let harness = LoopHarness {
            $0.quotas.stopwatch = { clock.add(60_000_000, ordering: .relaxed).newValue }
        }
        set(.requestPercentage, 1, in: harness)
        let peer = harness.connect()
        let delays = try (0..<4).map { _ in try harness.ask(MetadataRequest(), from: peer).throttleTimeMs }
        #expect(delays == [0, 0, 0, 1000])
        #expect(!peer.connection.wantsRead)
    }

    @Test func `another broker is exempt`() throws {
        let harness = LoopHarness()
        let produce = makeProduce(try harness.addTopic("t"), makeBatch([record]))
        set(.producerByteRate, 1, in: harness)
        var hello = ApiVersionsRequest()
        (hello.clientSoftwareName, hello.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        let peer = harness.connect()
        _ = try harness.ask(hello, from: peer)
        #expect(try harness.ask(produce, from: peer).throttleTimeMs == 0)
    }

    @Test func `the most specific quota applies, in Kafka's order`() {
        let (user, client) = (QuotaEntity.Name.named("alice"), QuotaEntity.Name.named("app"))
        let order = [
            QuotaEntity(user: user, clientID: client), QuotaEntity(user: user, clientID: .default),
            QuotaEntity(user: user), QuotaEntity(user: .default, clientID: client),
            QuotaEntity(user: .default, clientID: .default), QuotaEntity(user: .default),
            QuotaEntity(clientID: client), QuotaEntity(clientID: .default),
        ]
        let buckets = QuotaBuckets(QuotaSettings())
        var quotas = ClientQuotas()
        for (index, entity) in order.enumerated().reversed() {
            quotas.set(.producerByteRate, to: Double(index + 1), for: entity)
            let bucket = buckets.bucket(
                .producerByteRate, principal: Principal("User:alice"), clientID: "app", in: quotas,
                now: Self.start)
            #expect(bucket?.rate == Double(index + 1))
        }
    }

    @Test func `a client without an id has only its user's quota`() {
        let buckets = QuotaBuckets(QuotaSettings())
        var quotas = ClientQuotas()
        func rate() -> Double? {
            buckets.bucket(
                .producerByteRate, principal: Principal("User:a"), clientID: "", in: quotas, now: Self.start)?
                .rate
        }
        quotas.set(.producerByteRate, to: 1, for: QuotaEntity(clientID: .default))
        quotas.set(.producerByteRate, to: 2, for: QuotaEntity(user: .default, clientID: .default))
        #expect(rate() == nil)
        quotas.set(.producerByteRate, to: 3, for: QuotaEntity(user: .default))
        #expect(rate() == 3)
    }

    @Test func `a default user quota is shared by a user's client ids, but not by users`() {
        let buckets = QuotaBuckets(QuotaSettings())
        var quotas = ClientQuotas()
        quotas.set(.producerByteRate, to: 1, for: QuotaEntity(user: .default))
        let found = [("User:a", "x"), ("User:a", "y"), ("User:b", "x")].map {
            buckets.bucket(
                .producerByteRate, principal: Principal($0), clientID: $1, in: quotas, now: Self.start)
        }
        #expect(found[0] === found[1] && found[0] !== found[2])
    }

    @Test func `unused buckets are dropped, but not those in debt`() {
        let buckets = QuotaBuckets(QuotaSettings())
        var quotas = ClientQuotas()
        quotas.set(.producerByteRate, to: 1, for: QuotaEntity(clientID: .default))
        let bucket = { (name: String) in
            buckets.bucket(
                .producerByteRate, principal: .anonymous, clientID: name, in: quotas, now: Self.start)
        }
        weak let unused = bucket("unused")
        bucket("debtor")?.charge(100, at: Self.start)
        for index in 0..<1100 { _ = bucket("\(index)") }
        #expect(unused == nil)
        #expect(bucket("debtor")?.delayMs(at: Self.start) == 90_000)
    }

    @Test func `the throttle time is found in every served response that has one`() throws {
        func check<Request: RequestMessage>(_: Request.Type, _ api: ServedAPI) throws {
            for version in api.versions {
                let context = RequestContext.of(apiKey: api.key, version: version)
                var encoded = EncodedResponse(Request.Response(), for: context)
                encoded.setThrottleMs(77, for: context)
                let decoded: Request.Response = try #require(
                    encoded.decoded(apiKey: api.key, version: version))
                let field = Mirror(reflecting: decoded).descendant("throttleTimeMs") as? Int32
                let isSet = encoded.throttleMs(for: context) == 77
                #expect(isSet == (field == 77), "\(Request.self) v\(version)")
                if version == api.versions.upperBound { #expect(isSet == (field != nil), "\(Request.self)") }
            }
        }
        for api in Features.types.flatMap({ $0.apis }).map(\.served) where ![0, 1, 18].contains(api.key) {
            let request = try #require(MessageCatalog.requests.first { $0.apiKey == api.key })
            try check(request, api)
        }
    }
}

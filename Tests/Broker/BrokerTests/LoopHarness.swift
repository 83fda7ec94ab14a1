import CommitLog
import Messages
import Metadata
import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary
import Wire

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions

/// Data loops over an in-memory disk and a clock that stands still until told: what the host does, in one thread.
final class LoopHarness {
    let disk = SimulatedDisk()
    let brokerDisk: BrokerDisk
    let broker: Broker
    var loops: [DataLoop] = []
    var now = Moment(instant: Instant(nanoseconds: 1_000_000_000), timestamp: 1_700_000_000_000)
    /// Syncs asked for and not yet carried out, while `holdsSyncs`.
    var heldSyncs: [SyncRequest] = []
    var holdsSyncs = false
    /// Work asked for and not yet done, while `holdsWork`.
    private(set) var heldWork: [WorkRequest] = []
    var holdsWork = false
    private(set) var dataLoopMailCount = 0
    /// What went to the control loop.
    var control: [any LoopMessage] = []
    /// Connections that a loop wants to other brokers.
    private var dials: [Dial] = []
    var lines: [LogLine] = []

    init(loops count: Int = 1, _ change: (inout BrokerConfig) -> Void = { _ in }) {
        var config = BrokerConfig(.all)
        config.dataLoops = count
        change(&config)
        brokerDisk = BrokerDisk(disk: disk, directoryID: .zero)
        broker = Broker(
            config: config, clusterID: "test-cluster", disks: [brokerDisk], topology: Topology(image: ClusterImage()))
        let features = Features(broker)
        for index in 0..<count {
            loops.append(DataLoop(id: LoopID(index), features: features, now: now, seed: UInt64(index + 1)))
        }
    }

    static func config(writeCaching: Bool = false) -> TopicConfig {
        TopicConfig(log: LogConfig(), produce: ProduceRules(), writeCaching: writeCaching, minInSyncReplicas: 1)
    }

    @discardableResult
    func addTopic(_ name: String, partitions: Int = 1, config: TopicConfig = config()) throws -> Topic {
        let id = TopicID(high: 7, low: UInt64(broker.topology.current().version + 1))
        let made = try (0..<partitions).map { index in
            let key = TopicPartition(topic: name, partition: Int32(index))
            let log = try Log.create(
                disk: disk, topicPartition: key, topicID: id, config: config.log, now: now.timestamp)
            let partition = Partition(
                id: key, topicID: id, disk: brokerDisk, log: log, writeCaching: config.writeCaching)
            var state = PartitionState(
                replicas: [broker.config.nodeID], directories: [.zero], isr: [broker.config.nodeID],
                leader: broker.config.nodeID)
            state.leaderEpoch = 0
            #expect(partition.become(state, on: broker.config.nodeID) == 0)
            return partition
        }
        let topic = Topic(name: name, id: id, config: config, partitions: made)
        broker.topology.update { $0.insert(topic) }
        return topic
    }

    // MARK: - Talking

    final class Peer {
        let loop: DataLoop
        let connection: BrokerConnection
        /// Bytes sent that the loop has not taken yet.
        var unread: [UInt8] = []
        var received: [UInt8] = []
        var correlationID: Int32 = 0

        init(loop: DataLoop, connection: BrokerConnection) {
            self.loop = loop
            self.connection = connection
        }
    }

    private var peers: [ObjectIdentifier: Peer] = [:]

    func connect(loop: Int = 0) -> Peer {
        let connection = loops[loop].open(listener: "PLAINTEXT", peer: "127.0.0.1", now: now)
        let peer = Peer(loop: loops[loop], connection: connection)
        peers[ObjectIdentifier(connection)] = peer
        return peer
    }

    func takeDials() -> [Dial] {
        defer { dials = [] }
        return dials
    }

    /// A connection that a loop made itself.
    func adopt(_ connection: BrokerConnection, loop: Int = 0) -> Peer {
        let peer = Peer(loop: loops[loop], connection: connection)
        peers[ObjectIdentifier(connection)] = peer
        return peer
    }

    static func frame<Request: RequestMessage>(_ request: Request, version: Int16, correlationID: Int32) -> [UInt8] {
        let flexible = version >= Request.flexibleFrom
        let body = request.encoded(version: version)
        var out: [UInt8] = []
        func put<T: FixedWidthInteger>(_ value: T) { withUnsafeBytes(of: value.bigEndian) { out += $0 } }
        put(Int32(10 + 4 + (flexible ? 1 : 0) + body.count))
        put(Request.apiKey)
        put(version)
        put(correlationID)
        put(Int16(4))
        out += Array("test".utf8)
        if flexible { out.append(0) }
        return out + body
    }

    /// Bytes arrive; everything that follows from them at once is done.
    func send(_ bytes: [UInt8], from peer: Peer) {
        peer.unread += bytes
        read(peer)
        settle()
    }

    /// What the loop takes of what is there; the rest comes again once it wants more.
    private func read(_ peer: Peer) {
        guard peer.connection.wantsRead, !peer.unread.isEmpty, !peer.connection.isClosed else { return }
        var bytes = peer.unread
        let consumed = bytes.withUnsafeMutableBytes {
            peer.loop.received(peer.connection, UnsafeMutableRawBufferPointer($0), now: now)
        }
        peer.unread = Array(bytes[consumed...])
    }

    func send<Request: RequestMessage>(_ request: Request, version: Int16? = nil, from peer: Peer) {
        peer.correlationID += 1
        let version = version ?? Request.validVersions.upperBound
        send(Self.frame(request, version: version, correlationID: peer.correlationID), from: peer)
    }

    /// A request and its answer, which must be there at once.
    func ask<Request: RequestMessage>(_ request: Request, version: Int16? = nil, from peer: Peer) throws -> Request.Response {
        let version = version ?? Request.validVersions.upperBound
        send(request, version: version, from: peer)
        return try #require(try answer(to: Request.self, version: version, from: peer))
    }

    /// The next answer that has come; nil when none has.
    func answer<Request: RequestMessage>(to: Request.Type, version: Int16? = nil, from peer: Peer) throws -> Request.Response? {
        let version = version ?? Request.validVersions.upperBound
        collect(peer)
        guard peer.received.count >= 4 else { return nil }
        let length = Int(peer.received.withUnsafeBytes { Int32(bigEndian: $0.loadUnaligned(as: Int32.self)) })
        let frame = Array(peer.received[4..<4 + length])
        peer.received.removeFirst(4 + length)
        let flexible = version >= Request.flexibleFrom && Request.apiKey != ApiKey.apiVersions.rawValue
        var at = flexible ? 5 : 4
        let response = try Request.Response(frame.span.bytes, &at, version: version)
        #expect(at == frame.count, "bytes are left behind the answer")
        return response
    }

    func advance(milliseconds: Int64) {
        now = Moment(
            instant: now.instant.adding(milliseconds: milliseconds),
            timestamp: Timestamp(milliseconds: now.timestamp.milliseconds + milliseconds))
        for loop in loops { _ = loop.advance(to: now) }
        settle()
    }

    func releaseSyncs() {
        holdsSyncs = false
        let requests = heldSyncs
        heldSyncs = []
        for request in requests { carryOut(request) }
        settle()
    }

    // MARK: - The host's part

    func settle() {
        var isBusy = true
        while isBusy {
            isBusy = false
            for loop in loops {
                for effect in loop.takeOutbound() {
                    isBusy = true
                    carryOut(effect)
                }
                for connection in loop.takeDirty() {
                    guard let peer = peers[ObjectIdentifier(connection)], !peer.unread.isEmpty else { continue }
                    isBusy = true
                    read(peer)
                }
            }
        }
    }

    private func carryOut(_ effect: LoopEffect) {
        switch effect {
        case .post(let mail) where mail.loop == .control: control.append(mail.message)
        case .post(let mail):
            dataLoopMailCount += 1
            loops[mail.loop.index].deliver(mail.message, now: now)
        case .sync(let request): holdsSyncs ? heldSyncs.append(request) : carryOut(request)
        case .writeBack: break
        case .object(_, let mail): carryOut(.post(mail(.failure(.noStore))))
        case .work(let request):
            if case .appends = request.place { return carryOut(request) }
            holdsWork ? heldWork.append(request) : carryOut(request)
        case .log(let line): lines.append(line)
        case .dial(let dial): dials.append(dial)
        case .up, .failed: invariantFailed("a data loop asks for \(effect)")
        }
    }

    func releaseWork() {
        holdsWork = false
        let requests = heldWork
        heldWork = []
        for request in requests { carryOut(request) }
        settle()
    }

    private func carryOut(_ request: WorkRequest) {
        guard request.isWanted else { return }
        while request.work.step() {}
        loops[request.loop.index].deliver(WorkDone(request.work), now: now)
    }

    private func carryOut(_ request: SyncRequest) {
        var failure: DiskError?
        do throws(DiskError) {
            if let write = request.write { try request.disk.write([write.bytes], to: write.file, at: write.position) }
            for target in request.targets { try request.disk.sync(target) }
            failure = SyncRequest.targetsSynced([request])
        } catch {
            failure = error
        }
        loops[request.loop.index].deliver(SyncsDone([SyncOutcome(owner: request.owner, error: failure)]), now: now)
    }

    /// Takes what is queued for the peer, as the host would send it.
    func collect(_ peer: Peer) {
        while let (piece, _) = peer.connection.output.first() {
            switch piece {
            case .bytes(let bytes):
                peer.received += bytes
                peer.connection.output.consume(bytes.count)
            case .region(let region):
                var bytes = [UInt8](repeating: 0, count: region.byteCount)
                let count = bytes.withUnsafeMutableBytes {
                    try! region.read(into: $0)
                }
                #expect(count == region.byteCount)
                peer.received += bytes
                peer.connection.output.consume(region.byteCount)
            }
        }
    }
}

extension DataLoop {
    /// The part of that type among those that wait for partitions.
    func observer<Observer>(_ type: Observer.Type) -> Observer {
        let observers = Mirror(reflecting: Mirror(reflecting: services.writer).descendant("observers")!).children
        return observers.lazy.compactMap { Mirror(reflecting: $0.value).descendant("value") as? Observer }.first!
    }
}

extension RequestContext {
    static func of(apiKey: Int16, version: Int16) -> RequestContext {
        RequestContext(
            apiKey: apiKey, version: version, correlationID: 0, clientID: nil, origin: .local, receivedAt: Instant(nanoseconds: 0),
            target: .connection(ConnectionID(loop: LoopID(0), number: 1), sequence: 0))
    }
}

extension [LoopEffect] {
    func messages<Message: LoopMessage>(_ type: Message.Type) -> [Message] { compactMap { $0.message(type) } }
}

extension LoopEffect {
    func message<Message: LoopMessage>(_ type: Message.Type) -> Message? {
        if case .post(let mail) = self { mail.message as? Message } else { nil }
    }
}

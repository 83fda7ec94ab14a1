import Client
import HashTreeCollections
package import Loops
import Messages
import Metadata
import Partitions
package import Vocabulary
import Wire

/// What this loop has asked another broker for.
enum ForwardedRequest {
    /// - results: places in the request's answer, in the order in which the leader was asked.
    case produce(PendingProduce, results: [Int], byteCount: Int)
    case fetch(FetchWait, ForwardedFetch.Part)
    case listOffsets(OffsetWork, places: [AnswerPlace])
    case offsetForLeaderEpoch(EpochAnswer, places: [AnswerPlace])
    /// Only asked so that the fetch before it waits no longer.
    case endOfWait
    /// Its number among the session's requests.
    case replicaFetch(LeaderSession, Int)
    /// A batch that is damaged here.
    case replacement(LogScrub)
    /// Places in the round's list.
    case groupLags(GroupLagRound, [Int])
    /// Of this broker's own, about transactions.
    case own(DataLoop.OwnQuestion)
}

/// A partition's place in an answer.
struct AnswerPlace {
    let topic: Int
    let partition: Int
}

/// The loop's connections to other brokers: between the host, the client that owns them, and the handlers whose questions they carry.
extension DataLoop {
    // MARK: - What the host calls

    package func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection? {
        turn(to: now)
        let connection = makeConnection(listener: "", peer: peer)
        connection.client.isToPeer = true
        connection.outputMax = .max  // Two that each waited for the other to read would wait for ever.
        let isWanted = peers.connected(token, connection, now: now.instant)
        finishTurn()
        return isWanted ? connection : nil
    }

    package func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment) {
        turn(to: now)
        peers.dialFailed(token, failure.reason, now: now.instant)
        finishTurn()
    }

    func receivedFromPeer(_ connection: BrokerConnection, _ bytes: UnsafeRawBufferPointer) -> Int {
        var consumed = 0
        while !connection.isClosing, bytes.count - consumed >= 4 {
            let length = Int(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: consumed, as: Int32.self)))
            guard isAcceptable(answerLength: length) else {
                connection.close()
                markDirty(connection)
                break
            }
            guard bytes.count - consumed - 4 >= length else { break }
            let frame = UnsafeRawBufferPointer(rebasing: bytes[consumed + 4..<consumed + 4 + length])
            consumed += 4 + length
            if let answer = peers.receive(frame.bytes, on: connection, now: now.instant) { take(answer, frame) }
        }
        finishTurn()
        return consumed
    }

    /// Any other broker's answers are as long as ours.
    func isAcceptable(answerLength: Int) -> Bool {
        answerLength >= 4 && answerLength <= max(ReplyTicket.answerBytesMax, 2 * broker.config.socketRequestMaxBytes)
    }

    func lostPeer(_ connection: BrokerConnection) {
        peers.lost(connection, now: now.instant)
        finishTurn()
    }

    /// A client has gone: whoever was asked for it need not answer.
    func leavePeers(of connection: BrokerConnection) {
        if connection.client.peerLanes.isEmpty { return }
        for lane in connection.client.peerLanes.sorted(by: { $0.broker < $1.broker }) { peers.close(lane) }
        connection.client.peerLanes = []
        settlePeers()
    }

    /// Carries out what the client of the other brokers wants.
    func settlePeers() {
        while true {
            let effects = peers.takeEffects()
            if effects.isEmpty { return }
            for effect in effects {
                switch effect {
                case .touched(let connection): markDirty(connection)
                case .failed(let question, let failure): fail(question, failure)
                case .dial(let token, let broker):
                    if let address = currentRoutes().address(of: broker) {
                        emit(.dial(Dial(token: token, host: address.host, port: address.port)))
                    } else {
                        peers.dialFailed(token, PeerRoutes.advice("broker \(broker)"), now: now.instant)
                    }
                }
            }
        }
    }

    // MARK: - Who is asked

    enum Route {
        /// The client is told that this broker does not lead.
        case none
        case to(BrokerID)
        /// It should be asked, and there is no way to it.
        case missing(BrokerID)
    }

    /// Who is asked in the client's place for a partition that this broker does not lead.
    func route(to topic: TopicID, _ index: Int32, for connection: BrokerConnection) -> Route {
        if connection.client.isFromPeer { return .none }
        guard currentRoutes().forwards(connection.listener),
            let state = topology.image.partition(topic, index), state.leader != broker.config.nodeID,
            let leader = topology.image.brokers[state.leader], !leader.isFenced
        else { return .none }
        return currentRoutes().address(of: leader.id) == nil ? .missing(leader.id) : .to(leader.id)
    }

    @inline(never)
    func currentRoutes() -> PeerRoutes {
        if routes.version != topology.version {
            routes = (topology.version, PeerRoutes(topology.image, broker.config))
        }
        return routes.routes
    }

    /// Asks a leader in a client's place. One of a client's requests waits for no other client's.
    ///
    /// - Parameter waitMs: how long the leader may take by the request itself.
    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func ask(
        _ leader: BrokerID, _ question: ForwardedRequest, _ call: any ClientCall, for connection: BrokerConnection,
        waitMs: Int32
    ) {
        let lane = PeerLane(broker: leader, client: connection.id)
        connection.client.peerLanes.insert(lane)
        if case .endOfWait = question {} else { counters.forwardedRequests += 1 }
        let deadline = now.instant.adding(milliseconds: Int64(max(0, waitMs)) + Self.answerMs)
        peers.ask(question, call, on: lane, by: deadline, now: now.instant)
    }

    /// A leader that is silent for longer is given up: clients wait for half a minute and more.
    static let answerMs: Int64 = 10_000

    // MARK: - Answers

    private func take(_ answer: PeerClient<ForwardedRequest>.Answer, _ bytes: UnsafeRawBufferPointer) {
        var at = answer.bodyAt
        let frame = bytes.bytes
        do throws(WireError) {
            switch answer.question {
            case .produce(let pending, let results, let byteCount):
                produced(pending, results, byteCount, try ProduceResponse(frame, &at, version: answer.version))
            case .fetch(let wait, let part): fetched(wait, part, try FetchResponse(frame, &at, version: answer.version))
            case .listOffsets(let work, let places):
                offsetsListed(work, places, try ListOffsetsResponse(frame, &at, version: answer.version))
            case .offsetForLeaderEpoch(let pending, let places):
                epochsFound(pending, places, try OffsetForLeaderEpochResponse(frame, &at, version: answer.version))
            case .endOfWait: break
            case .replacement(let scrub): replaced(scrub, try FetchResponse(frame, &at, version: answer.version))
            case .groupLags(let round, let asked): lagsFound(round, asked, try FetchResponse(frame, &at, version: answer.version))
            case .own(let question):
                switch question {
                case .additions: answered(question, try AddPartitionsToTxnResponse(frame, &at, version: answer.version))
                case .markers: answered(question, try WriteTxnMarkersResponse(frame, &at, version: answer.version))
                }
            case .replicaFetch(let session, let number):
                fetchedFromLeader(session, number, bytes, at, version: answer.version)
            }
        } catch {
            fail(answer.question, .unanswered("\(error)"))
        }
    }

    @inline(never)
    private func fail(_ question: ForwardedRequest, _ failure: PeerClient<ForwardedRequest>.Failure) {
        switch question {
        case .endOfWait: return
        case .replicaFetch(let session, let number):
            switch failure {
            case .unsent(let reason), .unanswered(let reason): return leaderFailed(session, number, reason)
            }
        case .replacement(let scrub): return replaced(scrub, nil)
        case .groupLags(let round, let asked): return lagsFound(round, asked, nil)
        case .own(let question): return answered(question, nil)
        default: break
        }
        counters.forwardingErrors += 1
        switch question {
        case .produce(let pending, let results, let byteCount): produceFailed(pending, results, byteCount, failure)
        case .fetch(let wait, let part): fetched(wait, part, nil)
        case .listOffsets(let work, let places): offsetsListed(work, places, nil)
        case .offsetForLeaderEpoch(let pending, let places): epochsFound(pending, places, nil)
        case .endOfWait, .replicaFetch, .replacement, .groupLags, .own: break
        }
    }
}

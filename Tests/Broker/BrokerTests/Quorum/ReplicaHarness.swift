import CommitLog
import Consensus
import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import MetadataLog
@testable import Partitions
@testable import Peers
@testable import Quorum

/// The quorum loop of broker 1 alone, a voter beside brokers 2 and 3, which the test plays.
final class ReplicaHarness {
    let quorum: QuorumLoop
    private(set) var lines: [LogLine] = []
    private let disk = SimulatedDisk()
    private let now = Moment(instant: Instant(nanoseconds: 1_000_000_000), timestamp: 1_700_000_000_000)

    init() throws {
        let voters = (1...3).map { id in
            QuorumVoter(id: BrokerID(id), directory: Self.key(BrokerID(id)).directory, host: "b\(id)", port: 9093)
        }
        let identity = DirectoryIdentity(clusterID: "c", nodeID: 1, directoryID: voters[0].directory)
        _ = try LogDirectory.open(disk, identity: identity)
        try QuorumStorage.writeBootstrap(disk: disk, voters: voters)
        var config = BrokerConfig(.all)
        config.quorum.places = voters.dropFirst().map { QuorumSettings.Place(id: $0.id, host: $0.host, port: $0.port) }
        quorum = try BrokerStart(config: config, disks: [disk], seed: 1).quorumLoop(now: now)
        settle()
    }

    static func key(_ id: BrokerID) -> ReplicaKey {
        ReplicaKey(id: id, directory: UUID128(high: 1, low: UInt64(id.value)))
    }

    /// That broker connects, and says that it leads.
    func follow(_ id: BrokerID) -> BrokerConnection {
        let connection = quorum.open(listener: "CONTROLLER", peer: "b\(id)", now: now)
        send(.hello(PeerHello(clusterID: "c", key: Self.key(id), voters: [])), on: connection)
        let heartbeat = Append(previous: .start, end: 0, runs: [], committed: 0, round: 1)
        send(.raft(RaftMessage(term: 1, .append(heartbeat)), payload: []), on: connection)
        _ = takeFrames(from: connection)
        return connection
    }

    func send(_ frame: PeerFrame, on connection: BrokerConnection) {
        var bytes = frame.encode()
        let consumed = bytes.withUnsafeMutableBytes { quorum.received(connection, $0, now: now) }
        #expect(consumed == bytes.count)
        settle()
    }

    func settle() {
        while true {
            _ = quorum.advance(to: now)
            let effects = quorum.takeOutbound()
            if effects.isEmpty { return }
            for effect in effects {
                switch effect {
                case .sync(let request):
                    for target in request.targets { try! request.disk.sync(target) }
                    quorum.deliver(SyncsDone([SyncOutcome(owner: request.owner, error: nil)]), now: now)
                case .log(let line): lines.append(line)
                default: break
                }
            }
        }
    }

    /// What waits on the connection is sent.
    func takeFrames(from connection: BrokerConnection) -> [PeerFrame] {
        var frames: [PeerFrame] = []
        while case .bytes(let bytes)? = connection.output.first()?.piece {
            var rest = Array(bytes)[...]
            while !rest.isEmpty {
                let length = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
                if let frame = try? PeerFrame(decoding: Array(rest.dropFirst(4).prefix(length))) { frames.append(frame) }
                rest = rest.dropFirst(4 + length)
            }
            connection.output.consume(bytes.count)
        }
        return frames
    }
}

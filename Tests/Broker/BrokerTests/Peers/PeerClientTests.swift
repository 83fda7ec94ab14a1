import Client
import Messages
import Testing
import Vocabulary
import Wire

@testable import BrokerRuntime
@testable import Requests

/// A dialogue with the client of other brokers: what it wants of the world, and what becomes of questions.
struct PeerClientTests {
    typealias Peers = PeerClient<String>

    /// The other broker, and the time.
    final class World {
        var peers = Peers(clientID: "broker-1", clusterID: "cluster", chance: SeededGenerator(seed: 1), now: Instant(nanoseconds: 0))
        var now = Instant(nanoseconds: 0)
        var dials: [UInt64] = []
        var failures: [String] = []
        private var connections: UInt64 = 0

        func ask(_ question: String, on lane: PeerLane = PeerLane(broker: 2), withinMs: Int64 = 1000) {
            let deadline = now.adding(milliseconds: withinMs)
            peers.ask(question, MessageCall(MetadataRequest()), on: lane, by: deadline, now: now)
            settle()
        }

        func settle() {
            for effect in peers.takeEffects() {
                switch effect {
                case .dial(let token, _): dials.append(token)
                case .touched, .handshakeFailed: break
                case .failed(let question, .unsent): failures.append("\(question) unsent")
                case .failed(let question, .unanswered): failures.append("\(question) unanswered")
                }
            }
        }

        func advance(milliseconds: Int64) {
            now = now.adding(milliseconds: milliseconds)
            peers.advance(to: now)
            settle()
        }

        func connect() -> BrokerConnection? {
            connections += 1
            let connection = BrokerConnection(id: connections, listener: "", peer: "10.0.0.2")
            let isWanted = peers.connected(dials.removeFirst(), connection, now: now)
            settle()
            return isWanted ? connection : nil
        }

        /// The requests that were sent since, by API key and correlation id.
        func sent(_ connection: BrokerConnection) -> [(api: Int16, id: Int32)] {
            var found: [(api: Int16, id: Int32)] = []
            while case (.bytes(let bytes), _)? = connection.output.first() {
                var at = 0
                while at < bytes.count {
                    let length = Int(Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: at, as: Int32.self)))
                    found.append((
                        Int16(bigEndian: bytes.loadUnaligned(fromByteOffset: at + 4, as: Int16.self)),
                        Int32(bigEndian: bytes.loadUnaligned(fromByteOffset: at + 8, as: Int32.self))
                    ))
                    at += 4 + length
                }
                connection.output.consume(bytes.count)
            }
            return found
        }

        func answer(_ id: Int32, with message: some VersionedMessage, version: Int16, _ connection: BrokerConnection) -> String? {
            var frame = withUnsafeBytes(of: id.bigEndian) { Array($0) }
            if version >= 9 { frame.append(0) }
            frame += message.encoded(version: version)
            defer { settle() }
            return peers.receive(frame.span.bytes, on: connection, now: now)?.question
        }

        /// Connects, and is greeted by a broker that speaks our versions.
        func greeted() throws -> BrokerConnection {
            let connection = try #require(connect())
            #expect(sent(connection).map(\.api) == [18])
            var versions = ApiVersionsResponse()
            var metadata = ApiVersionsResponse.ApiVersion()
            (metadata.apiKey, metadata.minVersion, metadata.maxVersion) = (3, 0, 13)
            versions.apiKeys = [metadata]
            #expect(answer(0, with: versions, version: 3, connection) == nil)
            return connection
        }
    }

    let world = World()

    @Test func `a question makes a connection, and those after it use it`() throws {
        world.ask("a")
        world.ask("b")
        #expect(world.dials.count == 1)
        let connection = try world.greeted()
        #expect(world.sent(connection).map(\.api) == [3, 3])
        world.ask("c")
        #expect(world.dials.isEmpty)
        #expect(world.sent(connection).map(\.id) == [3])
        for (id, question) in [(1, "a"), (2, "b"), (3, "c")] {
            #expect(world.answer(Int32(id), with: MetadataResponse(), version: 13, connection) == question)
        }
        world.advance(milliseconds: 60_000)
        #expect(world.failures.isEmpty)
    }

    @Test func `each lane has a connection of its own`() {
        world.ask("a", on: PeerLane(broker: 2, client: 1))
        world.ask("b", on: PeerLane(broker: 2, client: 2))
        world.ask("c", on: PeerLane(broker: 3, client: 1))
        #expect(world.dials.count == 3)
    }

    @Test func `a connection that cannot be made fails what waits for it, and the next attempt comes later each time`() {
        var pauses: [Int64] = []
        for round in 0..<8 {
            world.ask("\(round)", withinMs: 60_000)
            var waited: Int64 = 0
            while world.dials.isEmpty {
                world.advance(milliseconds: 1)
                waited += 1
            }
            pauses.append(waited)
            world.peers.dialFailed(world.dials.removeFirst(), "refused", now: world.now)
            world.settle()
            #expect(world.failures.last == "\(round) unsent")
        }
        #expect(pauses[0] == 0)
        #expect((25...51).contains(pauses[1]))
        #expect(pauses[1...].allSatisfy { $0 <= 1001 })
        #expect(pauses[7] >= 500)
    }

    @Test func `an answer that is overdue ends the connection with all that was asked on it`() throws {
        world.ask("a", withinMs: 100)
        let connection = try world.greeted()
        world.ask("b", withinMs: 5000)
        world.advance(milliseconds: 99)
        #expect(world.failures.isEmpty)
        world.advance(milliseconds: 2)
        #expect(world.failures == ["a unanswered", "b unanswered"])
        #expect(connection.isClosing)
        world.ask("c")
        world.advance(milliseconds: 60)
        #expect(world.dials.count == 1)
    }

    @Test func `questions that fall due together are each told once`() throws {
        world.ask("a", withinMs: 100)
        world.ask("b", withinMs: 100)
        world.ask("c", on: PeerLane(broker: 3), withinMs: 100)
        _ = try world.greeted()
        world.advance(milliseconds: 200)
        #expect(world.failures.sorted() == ["a unanswered", "b unanswered", "c unsent"])
    }

    @Test func `a broker that never greets is given up`() throws {
        world.ask("a", withinMs: 60_000)
        let connection = try #require(world.connect())
        world.advance(milliseconds: 4999)
        #expect(!connection.isClosing)
        world.advance(milliseconds: 2)
        #expect(connection.isClosing)
        #expect(world.failures == ["a unsent"])
    }

    @Test func `a lost connection tells what was sent from what was not`() throws {
        world.ask("a")
        let connection = try world.greeted()
        world.peers.lost(connection, now: world.now)
        world.settle()
        world.ask("b")
        world.advance(milliseconds: 60)
        let other = try #require(world.connect())
        world.peers.lost(other, now: world.now)
        world.settle()
        #expect(world.failures == ["a unanswered", "b unsent"])
    }

    @Test func `an answer to nothing ends the connection`() throws {
        world.ask("a")
        let connection = try world.greeted()
        #expect(world.answer(99, with: MetadataResponse(), version: 13, connection) == nil)
        #expect(connection.isClosing)
        #expect(world.failures == ["a unanswered"])
    }

    @Test func `of a closed lane nothing is heard again`() throws {
        world.ask("a")
        let connection = try world.greeted()
        world.ask("b", on: PeerLane(broker: 3))
        world.peers.close(PeerLane(broker: 2))
        world.peers.close(PeerLane(broker: 3))
        world.settle()
        #expect(connection.isClosing)
        #expect(world.connect() == nil, "nobody wants it any more")
        world.advance(milliseconds: 60_000)
        #expect(world.failures.isEmpty)
    }
}

import BrokerRuntime
import Testing
import Vocabulary

@testable import HealthChecks
@testable import Quorum

private let day: Int64 = 86_400_000
private let trueOffset: Int64 = 1_800_000_000_000

/// One node's clock. All arguments and results are errors against the true time.
private final class NodeClock {
    private var comparison: ClockComparison
    private let clock = ClusterClock(toleranceMs: 2000)
    private var now: Int64 = 0

    init(lastRun: Int64? = nil) {
        comparison = ClockComparison(
            toleranceMs: 2000, holdMs: 60_000, trustMs: 600_000,
            history: lastRun.map {
                ClockHistory(reading: Timestamp(milliseconds: trueOffset + $0), at: .ms(0))
            })
    }

    func run(
        seconds: Int64 = 2, own: Int64, peers: [Int64], isAgreed: Bool = false, expectsPeers: Bool = true,
        historyOf witness: NodeClock? = nil
    ) {
        for _ in 0..<2 * seconds {
            now += 500
            for (index, error) in peers.enumerated() {
                comparison.add(
                    Timestamp(milliseconds: trueOffset + now + error), of: BrokerID(Int32(index)),
                    isAgreed: isAgreed, history: witness?.comparison.runningHistory(at: .ms(now)),
                    sentAt: .ms(now), at: .ms(now))
            }
            clock.publish(
                comparison.estimate(local: trueOffset + own, expectsPeers: expectsPeers, at: .ms(now)))
        }
    }

    /// The errors of `expiryTime` and of `timestamp`.
    func read(own: Int64) -> [Int64] {
        [\.expiryTime, \.timestamp].map { error(of: $0, own: own) }
    }

    /// The error of the time that ages data with that timestamp, which counts from the true time of the start.
    func deletionError(for stamp: Int64, own: Int64) -> Int64? {
        let expiry = Timestamp(milliseconds: trueOffset + now + error(of: \.expiryTime, own: own))
        let time: Timestamp? = clock.history(at: .ms(now))?.deletionTime(for: trueOffset + stamp, at: expiry)
        return time.map { $0.milliseconds - trueOffset - now }
    }

    func error(of time: KeyPath<Moment, Timestamp>, own: Int64) -> Int64 {
        let moment = clock.corrected(
            Moment(instant: .ms(now), timestamp: Timestamp(milliseconds: trueOffset + now + own)))
        return moment[keyPath: time].milliseconds - trueOffset - now
    }
}

struct ClockTests {
    private let node = NodeClock()

    @Test(arguments: [30 * day, -30 * day, 2001])
    func `a jump has no effect, before or after the next comparison, or once the node is cut off`(
        error: Int64
    ) {
        node.run(own: 0, peers: [0, 0])
        #expect(node.read(own: error) == [0, 0])
        node.run(own: error, peers: [0, 0])
        #expect(node.read(own: error) == [0, 0])
        node.run(seconds: 120, own: error, peers: [])
        #expect(node.read(own: error) == [0, 0])
    }

    @Test func `a node that starts with a wrong clock expires nothing until it has compared it`() {
        node.run(own: day, peers: [])
        #expect(node.read(own: day)[0] < -trueOffset)
        node.run(own: day, peers: [0])
        #expect(node.read(own: day) == [0, day])
        node.run(own: day, peers: [0, 0])
        #expect(node.read(own: day) == [0, 0])
    }

    @Test func `an observer adopts the time that its sole voter has agreed on with others`() {
        node.run(own: day, peers: [0], isAgreed: true)
        #expect(node.read(own: day) == [0, 0])
    }

    @Test func `one wrong peer is ignored, and a jump of all clocks is followed`() {
        node.run(own: 300, peers: [day, 0])
        #expect(node.read(own: 300) == [300, 300])
        node.run(own: day, peers: [day, day])
        #expect(node.read(own: day) == [day, day])
    }

    @Test(arguments: [(day, 0), (0, day)] as [(Int64, Int64)])
    func `of two clocks, the one that did not jump is right`(own: Int64, peer: Int64) {
        node.run(own: 0, peers: [0])
        node.run(seconds: 120, own: own, peers: [peer])
        #expect(node.read(own: own) == [0, 0])
    }

    @Test(arguments: [day, -day])
    func `a sole broker expires by the earlier time and stamps by the later, until the hold ends`(
        error: Int64
    ) {
        node.run(own: 0, peers: [], expectsPeers: false)
        #expect(node.read(own: error) == [0, error].sorted())
        node.run(seconds: 59, own: error, peers: [], expectsPeers: false)
        #expect(node.read(own: error) == [0, error].sorted())
        node.run(own: error, peers: [], expectsPeers: false)
        #expect(node.read(own: error) == [error, error])
    }

    @Test func `a start long after the last run makes no data older, and delays nothing else`() {
        let node = NodeClock(lastRun: 0)
        node.run(seconds: 120, own: 30 * day, peers: [], expectsPeers: false)
        #expect(node.deletionError(for: -1000, own: 30 * day) == 0)
        #expect(node.deletionError(for: 30 * day, own: 30 * day) == 30 * day)
        #expect(node.read(own: 30 * day) == [30 * day, 30 * day])
    }

    @Test(arguments: [0, 2])
    func `a jump of a sole broker, or of all nodes together, makes no data older`(peerCount: Int) {
        for (seconds, error) in [(2, 0), (120, 30 * day)] as [(Int64, Int64)] {
            let peers: [Int64] = Array(repeating: error, count: peerCount)
            node.run(seconds: seconds, own: error, peers: peers, expectsPeers: peerCount > 0)
        }
        #expect(node.read(own: 30 * day) == [30 * day, 30 * day])
        #expect(node.deletionError(for: 1000, own: 30 * day) == 0)
    }

    @Test func `a short outage, or one that peers confirm, counts towards the age of data`() {
        let (restarted, joined) = (NodeClock(lastRun: -400_000), NodeClock(lastRun: -day))
        restarted.run(own: 0, peers: [], expectsPeers: false)
        joined.run(own: 0, peers: [0, 0])
        #expect([restarted, joined].map { $0.deletionError(for: -2 * day, own: 0) } == [0, 0])
    }

    @Test(arguments: [0, 30 * day])
    func `a starting node learns of a jump from a running peer, even before that has seen it`(seen: Int64) {
        let witness = NodeClock()
        witness.run(own: 30 * day, peers: [0, 0])
        witness.run(own: 30 * day, peers: [seen, 0])
        node.run(seconds: 4, own: 0, peers: [])
        node.run(own: 30 * day, peers: [30 * day], historyOf: witness)
        #expect(node.deletionError(for: -day, own: 30 * day) == 0)
        #expect(node.deletionError(for: 31 * day, own: 30 * day) == 30 * day)
    }

    @Test func `a peer that has missed a jump does not erase it`() {
        let newcomer = NodeClock()
        newcomer.run(own: 30 * day, peers: [30 * day])
        node.run(own: 0, peers: [0])
        node.run(own: 30 * day, peers: [30 * day], historyOf: newcomer)
        #expect(node.deletionError(for: -day, own: 30 * day) == 0)
    }

    @Test func `the stored history of a peer that is starting does not pass for a jump`() {
        node.run(own: 0, peers: [0], historyOf: NodeClock(lastRun: -day))
        #expect(node.deletionError(for: -2 * day, own: 0) == 0)
    }

    @Test func `a wrong clock that peers outvote delays no deletion`() {
        let node = NodeClock(lastRun: 0)
        for peers in [[], [0], [0, 0]] as [[Int64]] { node.run(own: -30 * day, peers: peers) }
        #expect(node.deletionError(for: -day, own: -30 * day) == 0)
    }

    @Test func `a sole broker whose fast clock was corrected while it was down uses the new time`() {
        let node = NodeClock(lastRun: 0)
        node.run(own: -30 * day, peers: [], expectsPeers: false)
        #expect(node.read(own: -30 * day) == [-30 * day, -30 * day])
    }
}

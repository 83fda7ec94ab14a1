import Admin
import MirrorCopy
import MirrorTool
import Vocabulary

/// The process of one mirror command.
final class SimulatedMirrorHost: MirrorHost {
    private(set) var messages: [String] = []
    private let source: SimulatedTransport
    private let target: SimulatedTransport
    private let world: World
    private var script: [(delayMs: Int64, action: () -> Void)] = []
    private var lastActionAt: Instant

    init(from source: Cluster, to target: Cluster, diesAt: Instant) {
        self.source = SimulatedTransport(
            to: source, clientCount: 2, acceptsStaleMetadata: false, diesAt: diesAt)
        self.target = SimulatedTransport(
            to: target, clientCount: 2, acceptsStaleMetadata: false, diesAt: diesAt)
        (world, lastActionAt) = (source.world, target.world.now)
        self.target.other = self.source
        self.target.willTurn = { [unowned self] in runDueAction() }
    }

    /// Runs `action` that long after the previous one has ended. It may run the clusters, and the process is paused meanwhile.
    func after(ms delay: Int64, _ action: @escaping () -> Void) { script.append((delay, action)) }

    func kill() { for transport in [source, target] { transport.kill() } }

    func moveSource(to cluster: Cluster) { source.move(to: cluster) }

    private func runDueAction() {
        guard let next = script.first, target.currentTime >= lastActionAt.adding(milliseconds: next.delayMs)
        else {
            return
        }
        script.removeFirst()
        next.action()
        lastActionAt = target.currentTime
    }

    /// - Returns: whether the exit code is 0.
    func run(_ arguments: [String]) -> Bool {
        defer { for transport in [source, target] { transport.close() } }
        world.note(.world, "mirror", text: arguments.joined(separator: " "))
        let connection = [
            "--from=source:9092", "--bootstrap=target:9092",
            "--request-timeout=\(ClientLinks.requestTimeoutMs)",
        ]
        return MirrorCommand.run(arguments + connection, on: self)
    }

    var wallTime: Timestamp { Timestamp(milliseconds: world.wallClockMs) }

    func transport(to side: MirrorCopier.Side) -> (any AdminTransport)? { side == .source ? source : target }
    func refusal(by side: MirrorCopier.Side) -> String? { nil }
    func randomNumber() -> UInt64 { world.workload.next() }
    func write(output line: String) { world.note(.world, "mirror:", text: line) }

    func write(error line: String) {
        messages.append(line)
        write(output: line)
    }
}

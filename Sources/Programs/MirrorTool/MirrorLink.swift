import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import MirrorCopy
import TLS
import Vocabulary
import Wire

/// A failure that ends a one-time command. A running mirror reports it and tries again.
struct MirrorError: Error {
    let message: String
    var isUnreachable: Bool = false

    init(_ message: String) { self.message = message }

    init(_ error: ClientError, at side: MirrorCopier.Side, needs permission: String? = nil) {
        message = "\(side.rawValue): \(error.explained(needs: permission))"
        isUnreachable = error.isRetriable
    }

    var exitCode: ExitCode { isUnreachable ? Failure.unavailable(message) : Failure.failed(message) }
}

/// The connections to both clusters, on one thread. Records are copied whenever the thread waits, also for an admin
/// request. Each cluster has one client for records and one for admin requests, which would wait behind a long poll.
final class MirrorLink {
    typealias Side = MirrorCopier.Side

    struct Interrupted: Error {}

    private static let admin: Int = 0
    private static let data: Int = 1

    private(set) var copier: MirrorCopier
    let timeoutMs: Int64
    /// Called at least every 50 ms while the thread waits.
    var observer: ((MirrorCopier) -> Void)?
    private let drivers: [Side: AdminDriver]
    private var tokens: [MirrorCopier.Channel: Int] = [:]
    private var nextSchedule: Instant = now()

    /// - Parameter source: nil for a command that needs only the target.
    init(source: SourceOptions?, target: ConnectionOptions, bytesPerSecond: Int? = nil) throws {
        func driver(_ settings: Cluster.Settings, _ tls: TLSContext?) -> AdminDriver {
            SocketDriver([AdminClient(settings), AdminClient(settings)], tls: tls)
        }
        timeoutMs = target.requestTimeout
        let own = driver(try target.settings(clientID: Self.clientID), try target.config.load().kafkaTLS)
        var drivers: [Side: AdminDriver] = [.target: own]
        if let (settings, tls) = try source?.connection(clientID: Self.clientID, timeoutMs: timeoutMs) {
            drivers[.source] = driver(settings, tls)
            own.wake(for: drivers[.source]!)
        }
        self.drivers = drivers
        copier = MirrorCopier(timeoutMs: timeoutMs, bytesPerSecond: bytesPerSecond)
    }

    private static let clientID: String = "needletail-mirror"

    var hasSource: Bool { drivers[.source] != nil }

    /// Waits until both clusters have responded. An address or a password that is wrong at the start is not retried.
    func connect() throws {
        let limit = now().adding(milliseconds: timeoutMs)
        for side in [Side.target, .source] {
            guard let driver = drivers[side] else { continue }
            while driver.machines[Self.admin].cluster.viewAge == 0 {
                try turn(until: limit)
                let cluster = driver.machines[Self.admin].cluster
                if let refusal = driver.refusal(cluster) {
                    let option = side == .source ? "--from-config" : "--command-config"
                    throw MirrorError(
                        "\(side.rawValue): \(refusal.split(separator: "--command-config", omittingEmptySubsequences: false).joined(separator: option))"
                    )
                }
                if let reason = cluster.unreachable { throw MirrorError(.unreachable(reason), at: side) }
                if now() >= limit { throw MirrorError(.timedOut, at: side) }
            }
        }
    }

    func copy(_ topics: [MirroredTopic]) {
        copier.assign(topics)
        nextSchedule = now()
    }

    /// Sends admin calls at once, and waits for all of them.
    func send<Response: Message>(_ calls: [(some ClientCall, Cluster.Target)], at side: Side) throws
        -> [Result<Response, ClientError>]
    {
        try drivers[side]!.responses(to: calls, withinMs: nil, wait: turn)
    }

    /// For after a broker has joined or moved.
    func refreshBrokers(at side: Side) { drivers[side]!.with(Self.admin) { client, _ in client.refresh() } }

    func wait(milliseconds: Int64) throws {
        let limit = now().adding(milliseconds: milliseconds)
        while now() < limit { try turn(until: limit) }
    }

    private func turn(until limit: Instant) throws {
        let target = drivers[.target]!
        target.turn(until: min(limit, nextSchedule))
        drivers[.source]?.turn(until: now())
        if drivers.values.contains(where: \.isInterrupted) { throw Interrupted() }
        for (channel, token) in tokens {
            guard let result = drivers[channel.side]!.with(Self.data, { client, _ in client.take(token) })
            else { continue }
            tokens[channel] = nil
            copier.completed(channel, result, at: now(), clock: wallClock())
            nextSchedule = now()
        }
        guard now() >= nextSchedule else { return }
        nextSchedule = now().adding(milliseconds: 50)
        if let source = drivers[.source] { schedule(source, target) }
        observer?(copier)
    }

    private func schedule(_ source: AdminDriver, _ target: AdminDriver) {
        let calls = copier.calls(
            source: source.machines[Self.data].cluster.view, target: target.machines[Self.data].cluster.view,
            at: now())
        for (channel, call) in calls {
            tokens[channel] = drivers[channel.side]!.with(Self.data) {
                $0.ask(call, of: .broker(channel.broker), at: $1)
            }
        }
        for side in copier.takeStaleMetadata() {
            drivers[side]!.with(Self.data) { client, _ in client.followAllTopics() }
        }
        for warning in copier.takeWarnings() { complain("warning: \(warning)") }
        // The next wait is on the target's driver, which would leave the source's requests unsent.
        source.turn(until: now())
    }
}

import Admin
import ArgumentParser
import Client
import CommandSupport
import MirrorCopy
import Records
import Vocabulary
import Wire

/// A failure that ends a one-time command. A running mirror reports it and tries again.
struct MirrorError: Error {
    let message: String
    var isUnreachable: Bool = false

    init(_ message: String, isUnreachable: Bool = false) {
        (self.message, self.isUnreachable) = (message, isUnreachable)
    }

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
    /// Decides when fetched records may be written.
    weak var schemas: MirrorSchemas? { didSet { copier.holdsRuns = schemas != nil } }
    /// Stores the damage that copies find, which they wait for.
    weak var faults: MirrorFaultStore?
    private(set) var topics: [MirroredTopic] = []
    private(set) var copiesRegistry: Bool = false
    let host: any MirrorHost
    private var drivers: [Side: any AdminTransport] = [:]
    private var tokens: [(channel: MirrorCopier.Channel, token: Int)] = []
    private var nextSchedule: Instant = Instant(nanoseconds: 0)
    private var nextSearch: Instant = Instant(nanoseconds: 0)
    /// A retry waits on the link.
    private var isSearching: Bool = false

    init(on host: any MirrorHost, timeoutMs: Int64, bytesPerSecond: Int? = nil) {
        (self.host, self.timeoutMs) = (host, timeoutMs)
        copier = MirrorCopier(timeoutMs: timeoutMs, bytesPerSecond: bytesPerSecond)
        for side in [Side.source, .target] { drivers[side] = host.transport(to: side) }
    }

    var now: Instant { drivers[.target]!.currentTime }
    var hasSource: Bool { drivers[.source] != nil }

    /// Waits until both clusters have responded. An address or a password that is wrong at the start is not retried.
    func connect() throws {
        let limit = now.adding(milliseconds: timeoutMs)
        for side in [Side.target, .source] {
            guard let driver = drivers[side] else { continue }
            while driver.machines[Self.admin].cluster.viewAge == 0 {
                try turn(until: limit)
                let cluster = driver.machines[Self.admin].cluster
                if let refusal = host.refusal(by: side) { throw MirrorError("\(side.rawValue): \(refusal)") }
                if let reason = cluster.unreachable { throw MirrorError(.unreachable(reason), at: side) }
                if now >= limit { throw MirrorError(.timedOut, at: side) }
            }
        }
    }

    func copy(_ topics: [MirroredTopic]) {
        (self.topics, copiesRegistry) = (topics, topics.contains { $0.name == TopicName.schemas })
        copier.assign(topics)
        nextSchedule = now
    }

    func release(_ run: MirrorCopier.HeldRun) {
        copier.release(run)
        nextSchedule = now
    }

    func refuse(_ run: MirrorCopier.HeldRun, _ error: MirrorError) {
        copier.refuse(run, error.message, isRetriable: error.isUnreachable, at: now)
    }

    func damageWasStored(of copies: [PartitionCopy]) {
        copier.damageWasStored(of: copies)
        nextSchedule = now
    }

    /// Sends admin calls at once, and waits for all of them.
    func send<Response: Message>(_ calls: [(some ClientCall, Cluster.Target)], at side: Side) throws
        -> [Result<Response, ClientError>]
    {
        try drivers[side]!.responses(to: calls, withinMs: nil, wait: turn)
    }

    func view(of side: Side) -> ClusterView { drivers[side]!.machines[Self.admin].cluster.view }

    /// For after a broker has joined or moved.
    func refreshBrokers(at side: Side) { drivers[side]!.with(Self.admin) { client, _ in client.refresh() } }

    func wait(milliseconds: Int64) throws {
        let limit = now.adding(milliseconds: milliseconds)
        while now < limit {
            try turn(until: limit)
            try schemas?.checkWaitingRuns()
            try faults?.storeDamage()
            try searchForDeletedKeys()
        }
    }

    /// The other partitions are copied meanwhile.
    private func searchForDeletedKeys() throws {
        guard !isSearching, now >= nextSearch else { return }
        nextSearch = now.adding(milliseconds: 50)
        guard let copy = copier.copyToSearch else { return }
        isSearching = true
        defer { (isSearching, nextSearch, nextSchedule) = (false, now, now) }
        let began: Timestamp = host.wallTime
        do {
            let found: MirrorRun.Deletions = try DeletedKeySearch(self, copy.place).run(
                upTo: copy.fetchOffset)
            copier.searched(copy) { $0.searched(found, beganAt: began) }
        } catch let error as MirrorError {
            copier.searched(copy) { [now] in
                $0.restart(error.message, isRetriable: error.isUnreachable, at: now)
            }
        }
    }

    private func turn(until limit: Instant) throws {
        let target = drivers[.target]!
        target.turn(until: min(limit, nextSchedule))
        drivers[.source]?.turn(until: now)
        if drivers.values.contains(where: \.isInterrupted) { throw Interrupted() }
        for (channel, token) in tokens {
            guard let result = drivers[channel.side]!.with(Self.data, { client, _ in client.take(token) })
            else { continue }
            tokens.removeAll { $0.channel == channel }
            copier.completed(channel, result, at: now, clock: host.wallTime)
            nextSchedule = now
        }
        for run in copier.takeHeldRuns() { schemas?.fetched(run) }
        guard now >= nextSchedule else { return }
        nextSchedule = now.adding(milliseconds: 50)
        if let source = drivers[.source] { schedule(source, target) }
        observer?(copier)
    }

    private func schedule(_ source: any AdminTransport, _ target: any AdminTransport) {
        let calls = copier.calls(
            source: source.machines[Self.data].cluster.view, target: target.machines[Self.data].cluster.view,
            at: now)
        for (channel, call) in calls {
            let token = drivers[channel.side]!.with(Self.data) {
                $0.ask(call, of: .broker(channel.broker), at: $1)
            }
            tokens.append((channel, token))
        }
        for side in copier.takeStaleMetadata().sorted(by: { $0.rawValue < $1.rawValue }) {
            drivers[side]!.with(Self.data) { client, _ in client.followAllTopics() }
        }
        for warning in copier.takeWarnings() { host.write(error: "warning: \(warning)") }
        // The next wait is on the target's driver, which would leave the source's requests unsent.
        source.turn(until: now)
    }
}

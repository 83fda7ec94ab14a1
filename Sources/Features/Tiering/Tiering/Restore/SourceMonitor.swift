import BrokerRuntime
import Metadata
import Ports
import RemoteLog
import RemoteReads
import RemoteTransfers
import Replicas
import Vocabulary

/// Follows the objects of a restored cluster's originals when the bucket is moved or copied.
final class SourceMonitor {
    private let loop: ControlEnvironment
    private let leases: LeaseMonitor
    private var searched: Set<UUID128> = []
    private var isSearching: Bool = false
    /// A read from it has failed, and it is at none of its possible URLs.
    private(set) var missing: RemoteSource?

    init(loop: ControlEnvironment) { (self.loop, leases) = (loop, LeaseMonitor(loop: loop)) }

    var expired: RemoteSource? { leases.expiredSource }

    private var elsewhere: [RemoteSource] { loop.image.remote.sources.filter { $0.url != nil } }

    var areLocated: Bool { elsewhere.allSatisfy { searched.contains($0.history) } }

    func check() {
        guard !isSearching else { return }
        let unreadable = loop.remote.storage.takeUnreadableSources()
        let due = elsewhere.filter {
            !searched.contains($0.history) || unreadable.contains($0.history)
                || $0.history == missing?.history
        }
        isSearching = true
        inSequence(due[...]) { [unowned self] source, next in
            source.locate(near: nil, on: loop) { [unowned self] result in
                searched.insert(source.history)
                switch result {
                case .found(let found):
                    if found.url != loop.remote.storage.located(source).url {
                        loop.log(
                            .info, "The objects of the original cluster have moved.",
                            [("history", "\(source.history)"), ("url", found.url ?? loop.remoteSettings.url)])
                    }
                    loop.remote.storage.didLocate(found)
                    if missing?.history == source.history { missing = nil }
                case .absent: if unreadable.contains(source.history) { missing = source }
                case .unknown: break
                }
                next()
            }
        } then: { [unowned self] in
            isSearching = false
            leases.check(unreadable: unreadable)
        }
    }
}

extension RemoteSource {
    enum Location {
        case found(RemoteSource)
        case absent
        /// A store did not respond.
        case unknown
    }

    private static let movedLevelsMax: Int = 3

    /// Looks at the recorded URL, and then where its objects would be if they had moved together with those at `home`.
    /// Keys begin with the history id, so no other cluster's objects can be taken for them.
    /// - Parameter home: nil for the cluster's own store.
    func locate(near home: String?, on loop: ControlEnvironment, then next: @escaping (Location) -> Void) {
        guard let url else { return next(.found(self)) }
        var outcome = Location.absent
        let own = loop.remoteSettings.url
        inSequence(Self.candidates(for: url, near: home ?? own)[...]) { candidate, proceed in
            let place = candidate.split(separator: "/") == own.split(separator: "/") ? nil : candidate
            loop.remote.send(.listDirectories(prefix: BucketLayout(history).topics), at: place) { result in
                if case .failure(let error) = result, error.reason == .unavailable { outcome = .unknown }
                guard case .success(let listed) = result, !listed.keys.isEmpty else { return proceed() }
                var found = self
                found.url = place
                next(.found(found))
            }
        } then: {
            next(outcome)
        }
    }

    static func candidates(for recorded: String, near home: String) -> [String] {
        let (old, new) = (recorded.split(separator: "/").dropFirst(), home.split(separator: "/").dropFirst())
        var found = [recorded]
        for up in 0..<min(new.count, movedLevelsMax + 1) {
            for down in 0..<min(old.count, movedLevelsMax + 1) {
                let url =
                    (home.hasPrefix("s3:") ? "s3://" : "file:///")
                    + (Array(new.dropLast(up)) + old.suffix(down)).joined(separator: "/")
                if !found.contains(url) { found.append(url) }
            }
        }
        return found
    }
}

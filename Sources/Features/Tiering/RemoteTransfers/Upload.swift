import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Ports
import RemoteLog
import RemoteReads
import Replicas
import Vocabulary

/// Builds the objects of one upload. `next` runs in the work pool.
protocol ObjectSource: AnyObject {
    var isBacklog: Bool { get }
    /// An estimate of what `next` returns.
    var nextByteCount: Int { get }
    var isExhausted: Bool { get }

    func next(_ objects: RemoteObjects) throws(RemoteError) -> [ManifestBuilder.Object]
}

/// Writes the objects of one `ObjectSource`, several at a time, and verifies each.
final class Upload {
    private typealias Completion = (ObjectError?) -> Void

    private static let patienceMinMs: Int64 = 2000
    private static let objectsInFlightMax: Int = 8
    private static let verifiedBytes: Int = 64
    /// Of the smaller objects, S3 is asked for only one in so many: each request is charged.
    private static let alwaysVerifiedBytes: Int = 1 << 20
    private static let verifiesOneIn: UInt64 = 63

    private unowned let loop: ControlEnvironment
    private unowned let budget: UploadBudget
    private unowned let store: StoreMonitor
    private let source: any ObjectSource
    private let isWanted: () -> Bool
    private let completion: (Result<Void, RemoteError>) -> Void
    private let startedAt: Instant
    private var succeededAt: Instant
    /// Of the store that has the objects so far.
    private var marker: UInt64?
    private var inFlight: Int = 0
    private var isReading: Bool = false
    private var outcome: Result<Void, RemoteError>?

    init(
        _ source: any ObjectSource, loop: ControlEnvironment, budget: UploadBudget, store: StoreMonitor,
        isWanted: @escaping () -> Bool, completion: @escaping (Result<Void, RemoteError>) -> Void
    ) {
        (self.store, startedAt, succeededAt) = (store, loop.now, loop.now)
        (self.source, self.loop, self.budget, self.isWanted, self.completion) = (
            source, loop, budget, isWanted, completion
        )
    }

    func advance() {
        if isReading || inFlight >= Self.objectsInFlightMax { return }
        let current = loop.image.remote.schedule.marker
        marker = marker ?? current
        if !isWanted() || marker != current { outcome = .failure(.local(.stale)) }
        if let outcome { return inFlight == 0 ? completion(outcome) : () }
        isReading = true
        let reserved: Int = source.nextByteCount
        budget.reserve(reserved, isBacklog: source.isBacklog) { [self] in
            loop.remote.run(source.next) { [self] result in
                let objects = (try? result.get()) ?? []
                if case .failure(let error) = result { outcome = .failure(error) }
                (outcome, inFlight) = (
                    outcome ?? (source.isExhausted ? .success(()) : nil), inFlight + objects.count
                )
                for object in objects {
                    store.prepare { [self] error in
                        if error == nil { return put(object) }
                        budget.release(object.bytes.count)
                        finishObject(error)
                    }
                }
                budget.release(reserved - objects.reduce(0) { $0 + $1.bytes.count })
                isReading = false
                advance()
            }
        }
    }

    private func put(_ object: ManifestBuilder.Object) {
        let (key, count, tail) = (
            object.key, object.bytes.count, Array(object.bytes.suffix(Self.verifiedBytes))
        )
        withRetries({ [self] in write(object, then: $0) }) { [self] error in
            budget.release(count)
            if let error { return finishObject(error) }
            // In this order, so that a mount which returns in between fails the second check.
            withRetries(store.verify) { [self] error in
                guard error == nil, isReadBack(key, byteCount: count) else { return finishObject(error) }
                withRetries(
                    { [self] in readBack(key, byteCount: count, tail: tail, then: $0) }, then: finishObject)
            }
        }
    }

    private func write(_ object: ManifestBuilder.Object, then next: @escaping Completion) {
        budget.pace(object.bytes.count, isBacklog: source.isBacklog) { [self] in
            loop.remote.send(.put(object.key, object.bytes)) { result in
                if case .failure(let error) = result { next(error) } else { next(nil) }
            }
        }
    }

    private func isReadBack(_ key: String, byteCount: Int) -> Bool {
        byteCount >= Self.alwaysVerifiedBytes || !loop.remoteSettings.url.hasPrefix("s3:")
            || (BucketLayout.nonce(in: key) ?? 0) % Self.verifiesOneIn == 0
    }

    /// The store has checked the content. This shows that the object can be read, and ends where it should.
    private func readBack(_ key: String, byteCount: Int, tail: [UInt8], then next: @escaping Completion) {
        loop.remote.send(.get(key, byteCount - tail.count..<byteCount + 1)) { result in
            switch result {
            case .failure(let error): next(error)
            case .success(let found):
                next(
                    found.bytes == tail ? nil : ObjectError(.corrupt, "\(key) differs from what was uploaded")
                )
            }
        }
    }

    /// A failure discards the whole upload. So it waits for the store as long as it has worked so far.
    private func withRetries(
        _ request: @escaping (@escaping Completion) -> Void, failures: Int = 0,
        then next: @escaping Completion
    ) {
        request { [self] error in
            if error == nil { succeededAt = loop.now }
            let patienceMs = max(Self.patienceMinMs, succeededAt.milliseconds(since: startedAt))
            guard error?.reason == .unavailable, loop.now.milliseconds(since: succeededAt) < patienceMs,
                isWanted(),
                !hasFailed, !Canary.restartsFailedUploads.isChosen
            else { return next(error) }
            loop.after(ms: loop.remoteSettings.backoffMs(afterFailures: failures)) { [self] in
                withRetries(request, failures: failures + 1, then: next)
            }
        }
    }

    private var hasFailed: Bool { if case .failure? = outcome { true } else { false } }

    private func finishObject(_ error: ObjectError?) {
        inFlight -= 1
        if let error, !Canary.ignoresFailedUploads.isChosen { outcome = .failure(.store(error)) }
        advance()
    }
}

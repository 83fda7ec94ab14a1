import BrokerRuntime
import Cryptography
import Metadata
import Ports
import RemoteLog
import RemoteReads
import Vocabulary

/// Chains the requests of one task. A step that fails calls `fail` in place of its continuation.
struct BucketSteps {
    unowned let io: RemoteIO
    let fail: (RemoteError) -> Void

    func send(
        _ operation: ObjectRequest.Operation, at url: String? = nil,
        then next: @escaping (ObjectResponse) -> Void
    ) {
        io.send(operation, at: url) { proceed($0.mapError(RemoteError.store), next) }
    }

    func run<Value>(
        _ body: @escaping (RemoteObjects) throws(RemoteError) -> Value, then next: @escaping (Value) -> Void
    ) {
        io.run(body) { proceed($0, next) }
    }

    func point(
        _ key: String, at url: String? = nil, then next: @escaping (RestorePoint, ClusterImage) -> Void
    ) {
        io.send(
            .get(key, nil), at: url,
            decode: { RestorePoint.decode($0.bytes, key: key).map { ($0, $0.image) } }
        ) { result in
            proceed(result.mapError(RemoteError.store)) { next($0.0, $0.1) }
        }
    }

    /// The keys below the prefix that `isWanted`.
    func list(
        _ prefix: String, after: String? = nil, at url: String? = nil,
        where isWanted: @escaping (String) -> Bool = { BucketLayout.offset(in: $0) != nil },
        then next: @escaping ([String]) -> Void
    ) {
        var keys: [String] = []
        forEachPage(
            prefix, after: after, at: url,
            { page, proceed in
                keys += page.filter(isWanted)
                proceed()
            }, then: { next(keys) })
    }

    func forEachPage(
        _ prefix: String, after: String?, at url: String?,
        _ body: @escaping ([String], @escaping () -> Void) -> Void, then next: @escaping () -> Void
    ) {
        send(.list(prefix: prefix, after: after), at: url) { page in
            body(page.keys) {
                page.hasMore
                    ? forEachPage(prefix, after: page.keys.last ?? after, at: url, body, then: next) : next()
            }
        }
    }

    func delete(_ keys: ArraySlice<String>, at url: String? = nil, then next: @escaping () -> Void) {
        if keys.isEmpty { return next() }
        send(.delete(Array(keys.prefix(ObjectRequest.keysMax))), at: url) { _ in
            delete(keys.dropFirst(ObjectRequest.keysMax), at: url, then: next)
        }
    }

    /// For steps whose object may be missing or corrupt.
    func onDataLoss(_ recover: @escaping (RemoteError) -> Void) -> BucketSteps {
        BucketSteps(io: io) { $0.isDataLoss ? recover($0) : fail($0) }
    }

    func onNotFound(_ recover: @escaping () -> Void) -> BucketSteps {
        BucketSteps(io: io) { error in
            if case .store(let cause) = error, cause.reason == .notFound { recover() } else { fail(error) }
        }
    }

    /// For steps that the store need not permit.
    func onRefusal(_ recover: @escaping () -> Void) -> BucketSteps {
        BucketSteps(io: io) { error in
            if case .store(let cause) = error, cause.reason == .refused { recover() } else { fail(error) }
        }
    }

    private func proceed<Value>(_ result: Result<Value, RemoteError>, _ next: (Value) -> Void) {
        switch result {
        case .success(let value): next(value)
        case .failure(let error): fail(error)
        }
    }
}

/// Runs `body` for one item after the other. It calls its second argument when it is done.
func inSequence<Item>(
    _ items: ArraySlice<Item>, _ body: @escaping (Item, @escaping () -> Void) -> Void,
    then next: @escaping () -> Void
) {
    var rest = items
    // A loop, because many items that are done at once would overflow the stack.
    while let item = rest.popFirst() {
        var (isInBody, isDone) = (true, false)
        body(item) { [rest] in
            isDone = true
            if !isInBody { inSequence(rest, body, then: next) }
        }
        isInBody = false
        if !isDone { return }
    }
    next()
}

/// Like `inSequence`, for several items at a time.
func inLanes<Item>(
    _ items: [Item], count: Int, _ body: @escaping (Item, @escaping () -> Void) -> Void,
    then next: @escaping () -> Void
) {
    var runningCount = count
    for lane in 0..<count {
        inSequence(items[items.count * lane / count..<items.count * (lane + 1) / count], body) {
            runningCount -= 1
            if runningCount == 0 { next() }
        }
    }
}

extension UUID128 {
    /// The first half of the SHA-256.
    init(digestOf bytes: [UInt8]) {
        let hash = HashFunction.sha256.hash(bytes)
        self.init(
            high: hash[0..<8].reduce(0) { $0 << 8 | UInt64($1) },
            low: hash[8..<16].reduce(0) { $0 << 8 | UInt64($1) })
    }
}

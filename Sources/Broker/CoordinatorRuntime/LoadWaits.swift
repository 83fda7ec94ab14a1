import BrokerRuntime
import Requests
import Vocabulary

/// Requests whose shard is loading. That takes milliseconds, while a client would retry after 100 ms or more.
final class LoadWaits {
    private final class Waiter {
        let bytes: Int
        let retry: () -> Void
        var timer: LoopTimers.Timer?

        init(bytes: Int, retry: @escaping () -> Void) {
            self.bytes = bytes
            self.retry = retry
        }
    }

    /// The key of requests that wait for any shard, or for something else.
    static let anyShard: Int32 = -1
    private static let waitMs: Int32 = 300
    private static let bytesMax: Int = 4 << 20
    private static let bytesPerWaiter: Int = 200

    private let loop: LoopEnvironment
    /// By partition index, in the order of arrival.
    private var waiters: [Int32: [Waiter]] = [:]
    private var bytes: Int = 0

    init(loop: LoopEnvironment) { self.loop = loop }

    var keys: [Int32] { waiters.keys.sorted() }

    /// - Returns: false if the request has waited long enough, or the memory limit is reached.
    func add(for key: Int32, _ context: RequestContext, requestBytes: Int, retry: @escaping () -> Void)
        -> Bool
    {
        let deadline = context.deadline(afterMs: Self.waitMs)
        let waiter = Waiter(bytes: Self.bytesPerWaiter + requestBytes, retry: retry)
        guard loop.now < deadline, bytes + waiter.bytes <= Self.bytesMax else { return false }
        // Requests that still have time wait again.
        waiter.timer = loop.timers.schedule(at: deadline) { [unowned self] in resume(key) }
        waiters[key, default: []].append(waiter)
        bytes += waiter.bytes
        return true
    }

    func resume(_ key: Int32) {
        let resumed = waiters.removeValue(forKey: key) ?? []
        for waiter in resumed {
            loop.timers.cancel(waiter.timer)
            bytes -= waiter.bytes
        }
        for waiter in resumed { waiter.retry() }
    }
}

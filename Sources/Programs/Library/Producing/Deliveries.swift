import Client
import ClientRuntime
import Logging
import Vocabulary

/// Tracks the unfinished records of a producer, and completes the sends and flushes that wait for them.
struct Deliveries {
    private struct Flush {
        let lastID: Int
        var openCount: Int
        let promise: Promise<Void>
    }

    private static let warningMs: Int64 = 1000

    private let logger: Logger
    private(set) var openCount: Int = 0
    /// Of any record since `forgetFailures`.
    private(set) var firstFailure: NeedletailError?
    private var lastID: Int = 0
    private var receipts: [Int: Promise<DeliveryReceipt>] = [:]
    private var flushes: [Flush] = []
    /// Of a record without a receipt.
    private var unreported: NeedletailError?
    private var lastUnreportedID: Int = 0
    private var nextWarning: Instant = now()

    init(_ logger: Logger) { self.logger = logger }

    var nextID: Int { lastID + 1 }
    var isFlushing: Bool { !flushes.isEmpty }

    mutating func open(_ receipt: Promise<DeliveryReceipt>?) {
        (lastID, openCount) = (lastID + 1, openCount + 1)
        if let receipt { receipts[lastID] = receipt }
    }

    mutating func flush(_ promise: Promise<Void>) {
        flushes.append(Flush(lastID: lastID, openCount: openCount, promise: promise))
        close([])
    }

    mutating func finish(_ report: Client.Producer.Report) {
        if let error = report.error {
            return fail(report.ids, NeedletailError(error, about: "\(report.place)"))
        }
        for (index, id) in report.ids.enumerated() where !receipts.isEmpty {
            let offset = report.baseOffset < 0 ? -1 : report.baseOffset.value + Int64(index)
            receipts.removeValue(forKey: id)?.succeed(
                DeliveryReceipt(partition: Partition(report.place), offset: offset))
        }
        close(report.ids)
    }

    mutating func fail(_ ids: [Int], _ error: NeedletailError) {
        let waiting = ids.compactMap { receipts.removeValue(forKey: $0) }
        for receipt in waiting { receipt.fail(error) }
        firstFailure = firstFailure ?? error
        if waiting.count < ids.count {
            (unreported, lastUnreportedID) = (unreported ?? error, max(lastUnreportedID, ids.max() ?? 0))
        }
        if waiting.count < ids.count, now() >= nextWarning {
            nextWarning = now().adding(milliseconds: Self.warningMs)
            logger.warning(
                "Submitted records have failed.",
                metadata: ["reason": "\(Escape.terminal(error.description))"])
        }
        close(ids)
    }

    mutating func failAll(_ error: NeedletailError) {
        if openCount > receipts.count { unreported = unreported ?? error }
        for receipt in exchange(&receipts, with: [:]).values { receipt.fail(error) }
        for index in flushes.indices { flushes[index].openCount = 0 }
        (openCount, firstFailure) = (0, firstFailure ?? error)
        close([])
    }

    mutating func forgetFailures() { (firstFailure, unreported) = (nil, nil) }

    private mutating func close(_ ids: [Int]) {
        openCount -= ids.count
        let failure = unreported
        flushes = flushes.compactMap { flush in
            var flush = flush
            flush.openCount -= ids.count { $0 <= flush.lastID }
            if flush.promise.isComplete { return nil }
            guard flush.openCount == 0 else { return flush }
            flush.promise.complete { if let failure { throw failure } }
            // A later flush may wait for the failed record too.
            if flush.promise === flushes.last?.promise, lastUnreportedID <= flush.lastID { unreported = nil }
            return nil
        }
    }
}

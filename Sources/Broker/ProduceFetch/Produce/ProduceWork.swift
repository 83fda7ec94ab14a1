import BrokerRuntime
import Records
import Requests
import Vocabulary

/// A Produce request with batches that are long to look at: compressed ones that unpack to much, or such as the topic
/// wants in another codec (`admit`). Its frame is copied, since the receive buffer has others to serve.
///
/// The request's connection is read no further until it is through, so that nothing overtakes it.
final class ProduceWork: Work, @unchecked Sendable {
    /// The request's body as it was received. The header of an `asIs` verdict is still to be written to its batch.
    let frame: UnsafeMutableRawBufferPointer
    private let version: Int16
    private let now: Timestamp
    private var batches: [(result: Int, range: Range<Int>, rules: ProduceRules)] = []
    private var schemas: any ProduceValidator
    private var next = 0
    private var verdicts = [Int: ProduceVerdict]()
    private var rebuiltBytes = 0

    /// What the batches of one request may take that are packed anew: small ones can unpack to a thousand times their size.
    private static let rebuiltBytesMax = 128 << 20

    init(_ frame: UnsafeMutableRawBufferPointer, version: Int16, now: Timestamp, schemas: any ProduceValidator) {
        self.schemas = schemas
        self.frame = .allocate(byteCount: frame.count, alignment: 8)
        self.frame.copyMemory(from: UnsafeRawBufferPointer(frame))
        self.version = version
        self.now = now
    }

    deinit { frame.deallocate() }

    /// - Parameter result: the partition's place in the request's answer.
    func add(_ range: Range<Int>, _ rules: ProduceRules, result: Int) { batches.append((result, range, rules)) }

    /// A batch may name a schema that this broker has not seen yet. The request is then validated again.
    func run(for request: InPlaceRequest, on loop: LoopEnvironment, completion: @escaping () -> Void) {
        let place: WorkPlace = batches.contains { $0.rules.schemas != nil } ? .validation : .shared
        loop.work.run(self, in: place, for: request.connection) { [self, unowned loop] in
            let isRetried = schemas.retryIfStale(on: loop) { [self] validator in
                (schemas, next, rebuiltBytes) = (validator, 0, 0)
                run(for: request, on: loop, completion: completion)
            }
            if isRetried { return }
            schemas.reportViolations(of: request.context, on: loop)
            completion()
        }
    }

    func step() -> Bool {
        guard next < batches.count else { return false }
        let (result, range, rules) = batches[next]
        next += 1
        guard rebuiltBytes < Self.rebuiltBytesMax else {
            verdicts[result] = .refused(
                .messageTooLarge, message: "The request's batches exceed \(Self.rebuiltBytesMax) bytes after recompression. Send smaller requests", badRecords: [])
            return next < batches.count
        }
        let batch = UnsafeMutableRawBufferPointer(rebasing: frame[range])
        let original = try? BatchHeader(batch.bytes)
        let verdict = admit(batch, rules: rules, produceVersion: version, now: now, inspector: schemas)
        // If leadership moves meanwhile, the batch is forwarded, and the new leader must see the producer's header.
        original?.write(batch)
        if schemas.isInterrupted { next -= 1 }
        if case .rebuilt(let bytes, _) = verdict { rebuiltBytes += bytes.count }
        verdicts[result] = verdict
        return next < batches.count
    }

    /// What became of the batch; nil when it was not looked at, because its topic was not there then.
    func takeVerdict(of result: Int) -> ProduceVerdict? { verdicts.removeValue(forKey: result) }
}

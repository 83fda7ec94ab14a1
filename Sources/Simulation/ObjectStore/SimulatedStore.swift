import Ports
import Vocabulary

/// One cluster's access to a bucket, with latency and faults. A request outlives the broker that sent it.
final class SimulatedStore {
    private static let timeoutMs: Int64 = 4000

    let bucket: SimulatedBucket
    let options: StoreOptions
    /// See `UploadCounter.add`.
    var logVersion: (_ directory: String, _ broker: Int) -> [Int]? = { _, _ in nil }
    var willWritePoint: (_ bytes: [UInt8]) throws(Violation) -> Void = { _ in }
    /// False while another cluster, or the operator, may delete objects.
    var checksPoints: Bool = true
    /// Of the objects with records, repetitions included.
    private(set) var uploadedSegmentBytes: Int = 0
    private let world: World
    private var chance: SeededGenerator
    /// Without a broker, the fault affects all of them.
    private var episode: (fault: StoreOptions.Fault?, broker: Int?, end: Instant) = (nil, nil, .distantFuture)
    private var lateCount: Int = 0

    init(_ options: StoreOptions, bucket: SimulatedBucket, world: World) {
        (self.options, self.bucket, self.world) = (options, bucket, world)
        chance = SeededGenerator(seed: world.seed ^ 0x5702_E000)
    }

    /// A failed request has yet to take effect.
    var hasLateRequests: Bool { lateCount > 0 }

    func beginFaults() { episode = (nil, nil, world.now) }

    /// The fault lasts until the next call or `beginFaults`. Nil heals the store.
    func hold(_ fault: StoreOptions.Fault?) { episode = (fault, nil, .distantFuture) }

    func submit(_ request: ObjectRequest, from broker: Int, completion: @escaping (ObjectResult) -> Void) {
        let fault = currentFault(of: broker)
        if let fault { world.overlaps.mark(.fault("store.\(fault)"), at: world.now) }
        let latencyMs = fault == .slow ? 600 : options.latencyMs
        func fail(afterMicroseconds delay: Int64) {
            world.after(microseconds: delay) {
                completion(.failure(ObjectError(.unavailable, "simulated \(fault!)")))
            }
        }
        if fault == .refusedDeletes, case .delete = request.operation {
            return world.after(microseconds: delay(upToMs: latencyMs)) {
                completion(.failure(ObjectError(.refused, "simulated refusal")))
            }
        }
        switch fault {
        case .stuckPartitions where Self.isStuck(request): fail(afterMicroseconds: delay(upToMs: latencyMs))
        case .outage: fail(afterMicroseconds: delay(upToMs: latencyMs))
        case .throttle where chance.once(in: 3): fail(afterMicroseconds: delay(upToMs: 200))
        case .hang:
            if chance.once(in: 2) { applyLate(request, from: broker, withinMs: Self.timeoutMs) }
            fail(afterMicroseconds: Self.timeoutMs * 1000)
        case .lateWrite where chance.once(in: 3):
            applyLate(request, from: broker, withinMs: chance.once(in: 2) ? latencyMs : Self.timeoutMs)
            fail(afterMicroseconds: delay(upToMs: latencyMs))
        default:
            world.after(microseconds: delay(upToMs: latencyMs)) { [unowned self] in
                let result = damage(apply(request, from: broker), of: request, by: fault)
                world.after(microseconds: delay(upToMs: latencyMs)) { completion(result) }
            }
        }
    }

    private static func isStuck(_ request: ObjectRequest) -> Bool {
        guard case .put(let key, _) = request.operation, key.split(separator: "/").contains("topics") else {
            return false
        }
        return key.hasSuffix(".pack")
            || SimulatedBucket.directory(of: key).utf8.reduce(0) { $0 + Int($1) } % 3 == 0
    }

    private func delay(upToMs limit: Int64) -> Int64 { Int64.random(in: 100...limit * 1000, using: &chance) }

    private func currentFault(of broker: Int) -> StoreOptions.Fault? {
        if world.now >= episode.end {
            let fault = episode.fault == nil ? options.faults.randomElement(using: &chance) : nil
            let ms = Int64.random(
                in: 50...(fault == nil ? 3000 : fault == .stuckPartitions ? 8000 : 1500), using: &chance)
            episode = (fault, chance.once(in: 3) ? broker : nil, world.now.adding(milliseconds: ms))
            if let fault {
                world.note(
                    episode.broker.map(Place.broker) ?? .world, "store fault:", text: "\(fault) for \(ms) ms")
            }
        }
        return episode.broker ?? broker == broker ? episode.fault : nil
    }

    private func applyLate(_ request: ObjectRequest, from broker: Int, withinMs: Int64) {
        lateCount += 1
        if case .put(let key, _) = request.operation { bucket.markLate("\(options.url)/\(key)") }
        world.after(microseconds: delay(upToMs: withinMs)) { [unowned self] in
            lateCount -= 1
            _ = apply(request, from: broker)
        }
    }

    private func apply(_ request: ObjectRequest, from broker: Int) -> ObjectResult {
        switch request.operation {
        case .put(let key, let bytes):
            world.note(.broker(broker), "put", text: key)
            if key.hasSuffix(".log") { uploadedSegmentBytes += bytes.count }
        case .delete(let keys): world.note(.broker(broker), "delete", text: keys.joined(separator: " "))
        default: break
        }
        do throws(Violation) {
            if case .put(let key, let bytes) = request.operation, key.hasSuffix(".log"),
                !bucket.contains("\(options.url)/\(key)")
            {
                let directory = SimulatedBucket.directory(of: key)
                try bucket.uploads.add(bytes, in: directory, version: logVersion(directory, broker))
            }
            if case .put(let key, let bytes) = request.operation,
                key.split(separator: "/").contains("restore")
            {
                try willWritePoint(bytes)
                if checksPoints { try KeptPoints(bucket, at: options.url).check(beside: key) }
            }
            return try bucket.apply(
                request.operation, under: (request.url ?? options.url) + "/", pageKeys: options.pageKeys)
        } catch {
            world.fail(error.rule, error.details)
            return .failure(ObjectError(.refused, error.details))
        }
    }

    private func damage(_ result: ObjectResult, of request: ObjectRequest, by fault: StoreOptions.Fault?)
        -> ObjectResult
    {
        guard let fault, case .get(let key, _) = request.operation, var bytes = try? result.get().bytes,
            !bytes.isEmpty
        else { return result }
        let isDamaged = key.split(separator: "/").contains("topics") && key.utf8.reduce(0, ^) & 1 == 0
        switch fault {
        case .missingObjects where isDamaged: return .failure(ObjectError(.notFound, "\(key) is missing"))
        case .corruptObjects where isDamaged, .corruptRead where chance.once(in: 3):
            let index = Int.random(in: bytes.indices, using: &chance)
            if chance.once(in: 4) { bytes.removeSubrange(index...) } else { bytes[index] ^= 1 }
            return .success(ObjectResponse(bytes: bytes))
        default: return result
        }
    }
}

import CommitLog
import Metadata
import Ports
import RemoteLog
import Vocabulary

/// Joins the objects of several partitions' uploads to one pack. A partition that fails is left out.
final class PackSource: ObjectSource {
    /// Manifests that are not cached load this far ahead.
    private static let readAheadCount: Int = 16

    /// Only the state of very many producers can fill it.
    private static let bytesMax: Int = 32 << 20

    let isBacklog: Bool = false
    let nextByteCount: Int
    private(set) var isExhausted: Bool = false
    /// One for each order.
    private(set) var results: [Result<RemoteLogState, RemoteError>] = []
    private let orders: [UploadSource.Order]
    private var current: (source: UploadSource, bytes: [UInt8])?
    private var bytes: [UInt8] = []

    /// - Parameter orders: their names are all of the same pack.
    init(_ orders: [UploadSource.Order], byteCount: Int) {
        (self.orders, nextByteCount) = (orders, byteCount)
    }

    func next(_ objects: RemoteObjects) throws(RemoteError) -> [ManifestBuilder.Object] {
        guard results.count == orders.count else {
            try step(objects)
            throw .pending
        }
        isExhausted = true
        let key: String = BucketLayout.key(orders[0].name, .log, of: orders[0].partition)
        return bytes.isEmpty ? [] : [(key, exchange(&bytes, with: []))]
    }

    private func step(_ objects: RemoteObjects) throws(RemoteError) {
        if current == nil {
            guard bytes.count < Self.bytesMax else {
                return results.append(.failure(.local(.unfitting("the pack is full"))))
            }
            var order: UploadSource.Order = orders[results.count]
            order.name.pack?.position = Int32(bytes.count)
            current = (UploadSource(order), [])
        }
        do {
            for object in try current!.source.next(objects) { current!.bytes += object.bytes }
            guard let state = current!.source.result else { return }
            bytes += current!.bytes
            results.append(.success(state))
        } catch {
            if !objects.wanted.isEmpty { readAhead(objects) }
            switch error {
            case .pending: throw error
            case .store where !error.isDataLoss: throw error
            case .store, .local: results.append(.failure(error))
            }
        }
        current = nil
        objects.unpinAll()
    }

    private func readAhead(_ objects: RemoteObjects) {
        for order in orders[results.count...].prefix(Self.readAheadCount) {
            guard let manifest = order.previous.manifest else { continue }
            RemoteIndex(order.partition, manifest, objects).readRootAhead()
        }
    }
}

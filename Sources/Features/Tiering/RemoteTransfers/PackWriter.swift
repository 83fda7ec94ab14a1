import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Ports
import RemoteLog
import RemoteReads
import Replicas
import Vocabulary

/// Writes the small uploads of one restore point as packs, and records their manifests.
struct PackWriter {
    struct Member {
        var order: UploadSource.Order
        let series: Int64
        let byteCount: Int
        let isWanted: () -> Bool
        /// Receives nil once the metadata has the new manifest.
        let completion: (RemoteError?) -> Void
    }

    /// Limits the size of the controller's command.
    private static let membersMax: Int = 1024

    unowned let loop: ControlEnvironment
    let controller: ControllerClient
    let store: StoreMonitor
    let budget: UploadBudget

    /// - Parameter members: their orders are of the same metadata offset.
    func write(_ members: [Member], random: inout SeededGenerator) {
        for (series, members) in Dictionary(grouping: members, by: \.series).sorted(by: { $0.key < $1.key }) {
            var (pack, byteCount): ([Member], Int) = ([], 0)
            for (index, member) in members.enumerated() {
                pack.append(member)
                byteCount += member.byteCount
                guard
                    index == members.count - 1 || pack.count == Self.membersMax
                        || byteCount >= member.order.sizes.segmentBytes
                else { continue }
                write(
                    exchange(&pack, with: []), byteCount: exchange(&byteCount, with: 0), series: series,
                    nonce: random.next())
            }
        }
    }

    private func write(_ members: [Member], byteCount: Int, series: Int64, nonce: UInt64) {
        let orders: [UploadSource.Order] = members.map { member in
            var order: UploadSource.Order = member.order
            (order.name.nonce, order.name.pack) = (nonce, ObjectName.PackPlace(series: series))
            return order
        }
        let source = PackSource(orders, byteCount: byteCount)
        Upload(
            source, loop: loop, budget: budget, store: store, isWanted: { members.contains { $0.isWanted() } }
        ) { result in
            guard case .failure(let error) = result else {
                return commit(members, source.results, series: series)
            }
            // The store may have it all the same, and no deletion of its records would find it.
            loop.remote.send(.delete([BucketLayout.key(orders[0].name, .log, of: orders[0].partition)])) {
                _ in
            }
            for member in members { member.completion(error) }
        }.advance()
    }

    private func commit(_ members: [Member], _ results: [Result<RemoteLogState, RemoteError>], series: Int64)
    {
        let uploads: [PackedUpload] = zip(members.map(\.order), results).compactMap { order, result in
            guard let state = try? result.get(), state != order.previous else { return nil }
            return PackedUpload(
                order.partition, epoch: order.name.leaderEpoch, previous: order.previous.manifest?.name,
                state: order.recorded(state))
        }
        let offset: Int64 = members[0].order.name.metadataOffset
        controller.submit(.remote(.commitPack(series: series, offset: offset, uploads))) { outcome in
            let reason: String = outcome.error?.message ?? "the remote log has changed during the upload"
            for (member, result) in zip(members, results) {
                switch result {
                case .failure(let error): member.completion(error)
                case .success(let state):
                    let current: ObjectName? = loop.image.remote[member.order.partition]?.manifest?.name
                    member.completion(current == state.manifest?.name ? nil : .local(.unfitting(reason)))
                }
            }
        }
    }
}

import HashTreeCollections
package import Metadata
package import Vocabulary

/// The packs that restore points may refer to. It takes no request, and can include a few that they do not need.
package struct PackUse: Sendable {
    private struct Series: Hashable {
        let history: UUID128
        let id: Int64
    }

    /// Of metadata offsets.
    private var ranges: [Series: RangeSet<Int64>] = [:]

    package init() {}

    package init(_ logs: RemoteImage) {
        for key in logs.uploadedPartitions {
            guard let manifest = logs[key]?.manifest, let packing = manifest.packing, let tail = packing.tail,
                tail.oldestPack <= packing.newestPack
            else { continue }
            let oldest: Int64 = Canary.collectsUsedPacks.isChosen ? packing.newestPack : tail.oldestPack
            ranges[Series(history: manifest.name.history, id: packing.series), default: RangeSet()]
                .insert(contentsOf: oldest..<packing.newestPack + 1)
        }
    }

    package mutating func add(_ other: PackUse) { ranges.merge(other.ranges) { $0.union($1) } }

    /// Also true of a key that is not a pack's.
    package func contains(_ key: String, of history: UUID128) -> Bool {
        guard let offset = BucketLayout.offset(in: key), let id = BucketLayout.series(in: key) else {
            return true
        }
        return ranges[Series(history: history, id: id)]?.contains(offset) == true
    }
}

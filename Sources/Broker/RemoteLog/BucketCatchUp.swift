import HashTreeCollections
package import Metadata
package import Ports
package import Vocabulary

/// Brings the survivor's metadata up to the bucket's newest restore point, before `cluster recover`. The lost brokers
/// may have replaced and deleted the manifests that the survivor knows.
package struct BucketCatchUp {
    package private(set) var records: [MetadataRecord] = []
    /// Nil if the bucket has no point that the survivor does not know.
    package private(set) var newer: (history: UUID128, time: Timestamp)?
    /// Topics with records in that point, of which the survivor lacks some or all partitions.
    package private(set) var unknownTopics: [String] = []
    /// Topics with open transactions in that point, whose coordinator may not know them.
    package private(set) var topicsInTransactions: [String] = []

    package init() {}

    /// - Parameter send: blocks.
    package init(_ image: ClusterImage, send: (ObjectRequest.Operation) throws(ObjectError) -> ObjectResponse)
        throws(ObjectError)
    {
        guard let history = image.history?.id else { return }
        var (newest, page): (String?, ObjectResponse) = (nil, ObjectResponse(hasMore: true))
        while page.hasMore {
            page = try send(.list(prefix: BucketLayout(history).points, after: page.keys.last))
            newest = page.keys.last { BucketLayout.offset(in: $0) != nil } ?? newest
        }
        guard let newest, let id = BucketLayout.offset(in: newest), id > image.remote.schedule.newest?.id ?? 0
        else { return }
        let point = try RestorePoint.decode(send(.get(newest, nil)).bytes, key: newest).get()
        let stored = point.image
        func isTiered(_ key: TopicIDPartition) -> Bool {
            guard image.partitions[key] != nil, let topic = image.topic(key.topic) else { return false }
            return TieringConfig.isEnabled(for: topic.name, in: image)
        }
        newer = (history, point.time)
        records = image.remote.records(
            catchingUpWith: stored.remote, name: BucketLayout.fileName(of: newest), id: id, of: history
        ) {
            isTiered($0) && (point.behind[$0] == nil || stored.remote[$0]?.manifest != nil)
        }
        topicsInTransactions = Set(
            stored.remote.uploadedPartitions.filter {
                isTiered($0) && stored.remote[$0]?.manifest?.openTransactions ?? 0 > 0
            }.compactMap { image.topic($0.topic)?.name }
        ).sorted()
        unknownTopics = Set(
            stored.remote.uploadedPartitions.filter { !isTiered($0) }.compactMap { stored.topic($0.topic) }
                .filter { !$0.isInternal }.map(\.name)
        ).sorted()
    }
}

/// Chooses how a message's decoder and encoder are compiled. Both are sequences of calls into `Wire`, so optimizing
/// them mostly means specializing its array functions for each struct. Only frequent and large messages repay that.
enum CodecOptimization {
    /// Name prefixes of the messages that producers and consumers cause in steady state.
    private static let frequent: [String] = [
        "Produce", "Fetch", "ListOffsets", "Metadata", "OffsetCommit", "OffsetFetch", "Heartbeat",
        "ConsumerGroupHeartbeat", "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn", "WriteTxnMarkers",
        "TxnOffsetCommit", "TransactionLog", "ShareFetch", "ShareAcknowledge", "WriteShareState",
        "SharePage", "ShareQueue",
    ]

    /// What monitoring tools request for all topics, groups or ACLs at once, and an event loop encodes.
    private static let large: [String] = [
        "DescribeConfigsResponse", "DescribeLogDirsResponse", "DescribeTopicPartitionsResponse",
        "DescribeLoadResponse", "ListGroupsResponse", "DescribeGroups", "ConsumerGroupDescribeResponse",
        "FindCoordinator", "DescribeAclsResponse",
    ]

    static func attribute(forMessage name: String) -> String {
        (frequent + large).contains(where: name.hasPrefix) ? "@inline(never)" : "@_optimize(none)"
    }
}

package import Messages

/// As in Kafka, the response does not say whether an offline directory is cordoned.
extension DescribeLogDirsResponse {
    package var acceptsReplicas: Bool { results.contains { $0.errorCode == 0 && !$0.isCordoned } }

    package var isCordoned: Bool { !acceptsReplicas && results.contains(where: \.isCordoned) }
}

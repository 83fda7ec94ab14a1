import Metadata
import Vocabulary

/// Metadata that passes its checksum and cannot be understood: a newer release wrote it.
/// Skipping it would make this broker act on other facts than the rest of the cluster.
struct UpgradeNeeded: Error, CustomStringConvertible {
    let description: String

    init(_ error: FieldError) {
        description =
            "This broker needs an upgrade: it cannot read the cluster's metadata (\(error)). It supports "
            + "metadata.version up to \(MetadataVersion.latest.rawValue). Install the release that the other brokers run."
    }
}

extension MetadataRecord {
    /// Decodes a stored record, and also refuses a `metadata.version` that this release does not support.
    static func stored(_ input: inout FieldReader) throws(FieldError) -> MetadataRecord {
        let record = try MetadataRecord(decoding: try input.encoded())
        if case .featureSet(MetadataVersion.feature, let level) = record,
            level > MetadataVersion.latest.rawValue
        {
            throw .unknownVersion(UInt64(level), at: input.at)
        }
        return record
    }
}

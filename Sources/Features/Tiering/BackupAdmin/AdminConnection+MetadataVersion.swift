import Admin
import Client
import Messages
import Metadata

extension AdminConnection {
    /// The finalized level, or the latest one of this release if the cluster's is higher.
    func metadataVersion() throws -> MetadataVersion {
        let request = ApiVersionsRequest(clientSoftwareName: "needletail", clientSoftwareVersion: "1")
        let features = try call(request, to: .any).finalizedFeatures
        guard let feature = features.first(where: { $0.name == MetadataVersion.feature }) else {
            return .initial
        }
        return MetadataVersion(rawValue: feature.maxVersionLevel) ?? .latest
    }
}

import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Vocabulary

extension DataLoop {
    /// What is served here. The first request of most clients; their software's name is kept for the log (KIP-511).
    func handleApiVersions(_ request: ApiVersionsRequest, _ context: RequestContext) {
        var response = ApiVersionsResponse()
        if context.version >= 3 {
            guard Self.isSoftwareName(request.clientSoftwareName),
                Self.isSoftwareName(request.clientSoftwareVersion)
            else {
                response.errorCode = ErrorCode.invalidRequest.rawValue
                return reply(context, response)
            }
            context.connection.client.software = (request.clientSoftwareName, request.clientSoftwareVersion)
        }
        if context.version >= 5, isMisrouted(request, context.connection) {
            response.errorCode = ErrorCode.rebootstrapRequired.rawValue
            return reply(context, response)
        }
        response.apiKeys = Self.advertisedKeys
        if context.version >= 3 { tellFeatures(in: &response, version: context.version) }
        reply(context, response)
    }

    @_optimize(none)
    private func tellFeatures(in response: inout ApiVersionsResponse, version: Int16) {
        // Version 3 has no words for what begins with level 0 (KAFKA-17492).
        response.supportedFeatures = FeatureRange.served.filter { version >= 4 || $0.min > 0 }.map { range in
            var feature = ApiVersionsResponse.SupportedFeatureKey()
            (feature.name, feature.minVersion, feature.maxVersion) = (range.name, range.min, range.max)
            return feature
        }
        response.finalizedFeaturesEpoch = topology.image.lastOffset.value
        response.finalizedFeatures = topology.image.finalizedFeatures.map { name, level in
            var feature = ApiVersionsResponse.FinalizedFeatureKey()
            (feature.name, feature.minVersionLevel, feature.maxVersionLevel) = (name, level, level)
            return feature
        }
    }

    /// A version from the future: answered in version 0, with the versions there are, so that the client can ask again
    /// (KIP-511).
    func replyUnsupportedApiVersions(_ context: RequestContext) {
        var response = ApiVersionsResponse()
        response.errorCode = ErrorCode.unsupportedVersion.rawValue
        response.apiKeys = Self.advertisedKeys.filter { $0.apiKey == context.apiKey }
        let old = RequestContext(
            connection: context.connection, sequence: context.sequence, apiKey: context.apiKey, version: 0,
            correlationID: context.correlationID, clientID: nil, receivedAt: context.receivedAt)
        reply(old, response)
    }

    private static let advertisedKeys: [ApiVersionsResponse.ApiVersion] = ServedAPIs.all.map { api in
        var entry = ApiVersionsResponse.ApiVersion()
        entry.apiKey = api.rawValue
        entry.minVersion = ServedAPIs.advertised(api).lowerBound
        entry.maxVersion = ServedAPIs.advertised(api).upperBound
        return entry
    }

    /// A client that was led here by an address that changed hands asks for another cluster or node (KIP-1242).
    /// Where every broker takes what is meant for the others, none of them is the wrong one.
    private func isMisrouted(_ request: ApiVersionsRequest, _ connection: BrokerConnection) -> Bool {
        if let clusterID = request.clusterId, clusterID != broker.clusterID { return true }
        if currentRoutes().forwards(connection.listener) { return false }
        return request.nodeId >= 0 && request.nodeId != broker.config.nodeID.value
    }

    /// Letters, digits, dots and dashes, beginning and ending with a letter or digit. Source: KIP-511.
    private static func isSoftwareName(_ name: String) -> Bool {
        func isWord(_ c: UInt8) -> Bool {
            switch c {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"):
                true
            default: false
            }
        }
        let utf8 = Array(name.utf8)
        guard let first = utf8.first, let last = utf8.last, isWord(first), isWord(last) else { return false }
        return utf8.allSatisfy { isWord($0) || $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: "-") }
    }
}

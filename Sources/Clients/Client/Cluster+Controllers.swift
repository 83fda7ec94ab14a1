import Messages
import Vocabulary
import Wire

/// A controller listener serves no Metadata. DescribeCluster lists the voters instead (KIP-919).
extension Cluster {
    private static let controllerEndpoints: Int8 = 2

    var controllersCall: any ClientCall {
        return MessageCall(DescribeClusterRequest(endpointType: Self.controllerEndpoints), versionMin: 1)
    }

    /// The address of a connected node that turned out to be a controller.
    var controllerListener: Endpoint? {
        links.values.sorted { $0.id < $1.id }.first {
            $0.state == .ready && $0.offered[MetadataRequest.apiKey] == nil
                && $0.offered[DescribeClusterRequest.apiKey] != nil
        }?.endpoint
    }

    /// Puts the voters in the place of the brokers.
    @_optimize(none)
    mutating func takeControllers(_ frame: RawSpan, bodyAt: Int, version: Int16, at now: Instant)
        throws(ClientError)
    {
        var at = bodyAt
        let response: DescribeClusterResponse
        do throws(WireError) { response = try DescribeClusterResponse(frame, &at, version: version) } catch {
            throw .malformed("DescribeCluster: \(error)")
        }
        switch ErrorCode.of(response.errorCode) {
        case .none: break
        case .mismatchedEndpointType:
            return unreachable = "the address is a broker's listener, not a controller's; use --bootstrap"
        case let code: return authenticationFailure = "\(ClientError.broker(code, response.errorMessage))"
        }
        let voters = MetadataResponse(
            brokers: response.brokers.map { .init(nodeId: $0.brokerId, host: $0.host, port: $0.port) },
            clusterId: response.clusterId, controllerId: response.controllerId)
        view.apply(voters)
        viewAge += 1
        metadata.notBefore = now.adding(milliseconds: settings.backoffMinMs)
        metadata.freshUntil = now.adding(milliseconds: settings.metadataAgeMaxMs)
    }
}

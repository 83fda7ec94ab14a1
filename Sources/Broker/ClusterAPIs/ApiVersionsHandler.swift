import BrokerRuntime
import Messages
import Partitions
import Requests
import Vocabulary

/// ApiVersions (18): the first request of most clients, in which they also identify themselves (KIP-511).
struct ApiVersionsHandler: AnyBrokerHandler {
    let loop: LoopEnvironment
    let connections: ClientConnections
    let apis: [ServedAPI]

    static func accesses(of request: ApiVersionsRequest, version: Int16) -> [Access] { [] }

    func handle(_ request: ApiVersionsRequest, _ reply: Reply<ApiVersionsResponse>) {
        if reply.version >= 3,
            !(Self.isValid(request.clientSoftwareName) && Self.isValid(request.clientSoftwareVersion))
        {
            return reply.fail(.invalidRequest)
        }
        if isMisrouted(request, reply.context.origin) { return reply.fail(.rebootstrapRequired) }
        var response = ApiVersionsResponse()
        let isController = loop.broker.config.controllerListeners.contains(reply.context.origin.listener)
        response.apiKeys = (isController ? apis.filter { ControllerListener.serves($0.key) } : apis).map(
            ApiVersionsResponse.ApiVersion.init)
        if reply.version >= 3 {
            if let connection = connections[reply.context.origin.connection], !identify(request, connection) {
                return reply.fail(.clusterAuthorizationFailed)
            }
            FeatureReport(loop.topology.image, clientSoftware: request.clientSoftwareName)
                .add(to: &response, version: reply.version)
            if !request.probePadding.isEmpty, reply.context.origin.kind == .peer {
                response.probePadding = request.probePadding
                response.hasCurrentMetadata = loop.broker.health.hasCurrentMetadata(at: loop.now)
            }
        }
        reply.send(response)
    }

    /// The software name only asks to be treated as a broker. The principal decides.
    /// - Returns: false if the sender asks for that, and may not.
    private func identify(_ request: ApiVersionsRequest, _ connection: BrokerConnection) -> Bool {
        let current = connection.client.origin
        if case .forwarded = current.proof { return true }
        let isPeer = request.clientSoftwareName == PeerConnections.softwareName
        connection.mayUseReserve = isPeer || request.clientSoftwareName == PeerConnections.adminSoftwareName
        // Brokers neither replicate nor forward through a controller listener.
        if isPeer, connection.isOnControllerListener { return false }
        var (principal, address, proof) = (current.principal, current.address, current.proof)
        let forwards = isPeer && !request.forwardedPrincipal.isEmpty
        if isPeer, !connections.authenticator.admitAsBroker(connection, forwards: forwards) { return false }
        if forwards {
            proof = .forwarded(by: principal, proof.session)
            principal = Principal(request.forwardedPrincipal)
            // The address is stored with each group member.
            address = String(request.forwardedAddress.unicodeScalars.prefix(64))
        }
        connection.usage.softwareName = String(request.clientSoftwareName.prefix(128))
        connection.usage.softwareVersion = String(request.clientSoftwareVersion.prefix(128))
        connection.client.origin = RequestOrigin(
            kind: isPeer ? .peer : .client, principal: principal, listener: current.listener,
            address: address, connection: current.connection,
            intendedBroker: request.nodeId >= 0 ? BrokerID(request.nodeId) : current.intendedBroker,
            proof: proof,
            acceptsStaleMetadata: current.acceptsStaleMetadata
                || request.clientSoftwareName == PeerConnections.adminSoftwareName,
            usesKafkaLevels: request.clientSoftwareName == FeatureReport.javaClient)
        return true
    }

    /// The client wants another cluster or broker, whose address this broker now has (KIP-1242). A broker that
    /// forwards is the wrong one only for a peer, and at a shared address a new bootstrap would not help.
    private func isMisrouted(_ request: ApiVersionsRequest, _ origin: RequestOrigin) -> Bool {
        if let clusterID = request.clusterId, clusterID != loop.broker.clusterID { return true }
        guard request.nodeId >= 0, request.nodeId != loop.nodeID.value else { return false }
        return request.clientSoftwareName == PeerConnections.softwareName
            || !loop.routes.forwards(origin.listener) && !loop.routes.isShared(origin.listener)
    }

    /// Letters, digits, dots and dashes, with a letter or digit at both ends.
    private static func isValid(_ name: String) -> Bool {
        func isAlphanumeric(_ byte: UInt8) -> Bool {
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9": true
            default: false
            }
        }
        guard let first = name.utf8.first, let last = name.utf8.last, isAlphanumeric(first),
            isAlphanumeric(last)
        else { return false }
        return name.utf8.allSatisfy {
            isAlphanumeric($0) || $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: "-")
        }
    }
}

extension ApiVersionsResponse: ErrorCodeResponse {}

import Messages
import Metadata
import Records
import Testing
import Vocabulary
import Wire

@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

func filled<Value>(_ value: Value, _ fill: (inout Value) -> Void) -> Value {
    var value = value
    fill(&value)
    return value
}

extension LoopHarness.Peer {
    /// As if the connection had authenticated by SASL.
    @discardableResult
    func identified(as user: String, address: String = "10.0.0.1", kind: RequestOrigin.Kind = .client) -> Self
    {
        let old = connection.client.origin
        connection.client.origin = RequestOrigin(
            kind: kind, principal: Principal("User:\(user)"), listener: old.listener, address: address,
            connection: old.connection,
            proof: .sasl(SASLSession(mechanism: "PLAIN", tokenID: nil, expiresAt: nil)))
        return self
    }
}

extension ACLBinding {
    init(
        _ user: String, _ access: Access, _ permission: ACLPermission = .allow,
        pattern: ACLPatternType = .literal, host: String = "*"
    ) {
        self.init(
            resourceType: access.resource.type, resourceName: access.resource.name, patternType: pattern,
            principal: "User:\(user)".exact, host: host, operation: access.operation.acl,
            permission: permission)
    }
}

extension LogLine {
    subscript(field: String) -> String? { fields.first { $0.key == field }?.value }
}

/// A whole broker with the standard authorizer, the super user `admin`, and the topics `a` and `b`.
final class SecuredBroker {
    static let names: [String] = ["a", "b"]

    let harness: BrokerHarness
    private var connections: [String: LoopHarness.Peer] = [:]

    init(allowsIfNoACL: Bool = false) throws {
        harness = try BrokerHarness { config in
            config.authorizer = StandardAuthorizer(
                superUsers: [Principal("User:admin")], allowsIfNoACL: allowsIfNoACL)
            config.security.tokenSecret = Array("secret".utf8)
            config.properties["offsets.topic.num.partitions"] = "1"
            config.properties["transaction.state.log.num.partitions"] = "1"
        }
        speak(as: "admin")
        for name in Self.names { try #require(try harness.createTopic(name).errorCode == 0) }
    }

    /// Adds the groups and transactional ids `a` and `b`. Each has offsets for, or a transaction on, both topics.
    func addGroupsAndTransactions() throws {
        for keyType in [0, 1] as [Int8] {
            _ = try ask(
                filled(FindCoordinatorRequest()) { ($0.keyType, $0.coordinatorKeys) = (keyType, ["a"]) })
        }
        harness.advance(milliseconds: 1)
        for name in Self.names {
            var commit = makeCommit(name, offset: 7)
            commit.topics = Self.names.map { topic in filled(commit.topics[0]) { $0.name = topic } }
            try #require(try ask(commit, version: 9).firstError == ErrorCode.none)
            let producer = try ask(
                filled(InitProducerIdRequest()) {
                    ($0.transactionalId, $0.transactionTimeoutMs) = (name, 60_000)
                })
            try #require(producer.errorCode == 0)
            var addition = AddPartitionsToTxnRequest()
            (addition.v3AndBelowTransactionalId, addition.v3AndBelowProducerId) = (name, producer.producerId)
            addition.v3AndBelowProducerEpoch = producer.producerEpoch
            addition.v3AndBelowTopics = Self.names.map { topic in
                filled(.init()) { ($0.name, $0.partitions) = (topic, [0]) }
            }
            try #require(try errors(addition, version: 3).isEmpty)
        }
    }

    func topic(_ name: String) -> Topic { harness.broker.topology.current().topic(named: name)! }

    /// After a restart.
    func reconnect() { connections = [:] }

    /// The harness uses this user's connection from now on.
    func speak(as user: String) {
        harness.peer = connections[user] ?? harness.connect().identified(as: user)
        connections[user] = harness.peer
    }

    func ask<Request: RequestMessage>(_ request: Request, version: Int16? = nil, as user: String = "admin")
        throws
        -> Request.Response
    {
        speak(as: user)
        return try harness.ask(request, version: version)
    }

    /// All error codes in the response.
    func errors<Request: RequestMessage>(_ request: Request, version: Int16? = nil, as user: String = "admin")
        throws -> [ErrorCode]
    {
        let version = version ?? BrokerHarness.newest(Request.self)
        return try ask(request, version: version, as: user).errors(version: version)
    }

    func allow(_ user: String, _ accesses: Access...) throws {
        try create(accesses.map { ACLBinding(user, $0) })
    }

    func create(_ acls: [ACLBinding]) throws {
        var request = CreateAclsRequest()
        request.creations = acls.map { acl in
            filled(.init()) {
                ($0.resourceType, $0.resourceName) = (acl.resourceType.rawValue, acl.resourceName.text)
                ($0.resourcePatternType, $0.principal) = (acl.patternType.rawValue, acl.principal.text)
                ($0.host, $0.operation, $0.permissionType) = (
                    acl.host, acl.operation.rawValue, acl.permission.rawValue
                )
            }
        }
        if !acls.isEmpty { try #require(try errors(request).isEmpty) }
    }

    func revoke(_ user: String, _ access: Access) throws {
        var filter = DeleteAclsRequest.DeleteAclsFilter()
        (filter.resourceTypeFilter, filter.resourceNameFilter) = (
            access.resource.type.rawValue, access.resource.name.text
        )
        (filter.principalFilter, filter.hostFilter) = ("User:\(user)", nil)
        (filter.operation, filter.permissionType) = (access.operation.rawValue, ACLPermission.allow.rawValue)
        let response = try ask(filled(DeleteAclsRequest()) { $0.filters = [filter] })
        try #require(response.filterResults.map(\.matchingAcls.count) == [1])
    }

    func audit(_ event: AuditEvent) -> [LogLine] {
        harness.lines.filter { $0[AuditEvent.field] == event.rawValue }
    }
}

extension ResponseMessage {
    func errors(version: Int16) -> [ErrorCode] {
        var codes: [ErrorCode] = []
        forEachErrorCode(version: version) { codes.append(ErrorCode(rawValue: $0) ?? .unknownServerError) }
        return codes
    }
}

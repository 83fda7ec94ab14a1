import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import Messages
import Metadata
import SecurityAdmin
import Vocabulary

extension ACLFilter {
    mutating func select(_ resource: ACLResource, pattern: Pattern) {
        resourceType = resource.type
        resourceName = resource.name.exact
        self.pattern = pattern
    }
}

extension [ACLFilter] {
    /// One filter for each combination of a filter and a value. Without values, the filters stay as they are.
    func expanded<Value>(by values: [Value], _ apply: (inout ACLFilter, Value) -> Void) -> [ACLFilter] {
        if values.isEmpty { return self }
        return flatMap { filter in
            values.map { value in
                var copy = filter
                apply(&copy, value)
                return copy
            }
        }
    }

    func expanded(by principals: ACLPrincipalOptions) -> [ACLFilter] {
        expanded(by: principals.all) { $0.principal = $1.exact }.expanded(by: principals.host) {
            $0.host = $1.exact
        }
    }
}

/// The ACLs that a request changed, and its errors.
struct ACLOutcome {
    var changed: [ACLBinding] = []
    var problems: [String] = []
    var isAssumedDone: Bool = false

    func report(_ verb: String, asJSON: Bool) throws {
        ACLText.show(changed, asJSON: asJSON)
        if !asJSON, !changed.isEmpty { complain("\(verb) \(count(changed.count, "ACL"))") }
        for problem in Set(problems).sorted() { complain("error: \(problem)") }
        if !problems.isEmpty { throw ExitCode.failure }
    }
}

/// `ACLOperations` with the CLI's error messages.
struct ACLSession {
    private let session: AdminSession

    init(_ connection: ConnectionOptions) throws { session = try AdminSession(connection) }

    func describe(_ filters: [ACLFilter]) throws -> [ACLBinding] {
        guard let bindings = try describeIfEnabled(filters) else {
            throw Failure.failed(Self.problem(.securityDisabled, nil, needs: .describe))
        }
        return bindings
    }

    /// - Returns: nil if the cluster has no authorizer.
    func describeIfEnabled(_ filters: [ACLFilter]) throws -> [ACLBinding]? {
        try run(needs: .describe) { try $0.describe(filters) }
    }

    func create(_ bindings: [ACLBinding]) throws -> ACLOutcome {
        try change { try $0.create(bindings) }
    }

    func delete(_ filters: [ACLFilter]) throws -> ACLOutcome { try change { try $0.delete(filters) } }

    /// Properties of one broker. A property that the broker withholds has no entry.
    /// - Returns: nil if this client may not read them.
    func brokerProperties(_ names: [String]) throws -> [String: String]? {
        let view = try session.refresh()
        guard let id = view.brokers[view.controller] == nil ? view.brokers.keys.min() : view.controller else {
            return nil
        }
        let request = AdminRequests.describeConfigs(AdminRequests.brokerResource, ["\(id)"], keys: names)
        let response = try session.call(request, to: .broker(id))
        guard let result = response.results.first, result.errorCode == 0 else { return nil }
        var values: [String: String] = [:]
        for config in result.configs { values[config.name] = config.value }
        // Kafka treats the properties of its authorizer as sensitive.
        return result.configs.contains(where: \.isSensitive) ? nil : values
    }

    private static func problem(_ code: ErrorCode, _ message: String?, needs operation: ACLOperation)
        -> String
    {
        switch code {
        case .securityDisabled:
            "the cluster has no authorizer, so it has no ACLs; set authorizer.class.name on every broker"
        default: brokerProblem(code, message, needs: "\(operation.word) on the cluster")
        }
    }

    private func change(_ body: (ACLOperations) throws -> ACLOperations.Outcome) throws -> ACLOutcome {
        let outcome = try run(needs: .alter, body)
        return ACLOutcome(
            changed: outcome.changed,
            problems: outcome.refusals.map { Self.problem($0.code, $0.message, needs: .alter) },
            isAssumedDone: outcome.isAssumedDone)
    }

    private func run<Value>(needs operation: ACLOperation, _ body: (ACLOperations) throws -> Value) throws
        -> Value
    {
        do {
            return try needing(operation) { try body(ACLOperations(session)) }
        } catch let error as ACLOperations.UnknownTypeError {
            throw Failure.failed(
                "the ACL for '\(error.resourceName)' has a type that this version does not know; upgrade")
        }
    }
}

/// Prints a broker's refusal, and for a denial the operation that the client needs on the cluster.
func needing<Value>(_ operation: ACLOperation, _ body: () throws -> Value) throws -> Value {
    do { return try body() } catch ClientError.broker(let code, let message) {
        throw Failure.failed(brokerProblem(code, message, needs: "\(operation.word) on the cluster"))
    }
}

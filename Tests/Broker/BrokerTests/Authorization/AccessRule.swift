import Messages
import Testing
import Vocabulary
import Wire

@testable import BrokerRuntime
@testable import Partitions

/// One row of the permission table: a request, and what it needs. Resources are named `a` and `b`.
struct AccessRule: Sendable, CustomTestStringConvertible {
    /// What a row builds its request from.
    struct Call {
        let version: Int16
        /// The resources that the request is to name.
        let names: [String]
        let ids: [String: TopicID]

        func id(_ name: String) -> TopicID { ids[name] ?? .zero }

        /// The name of a topic in a response, which may have only its id.
        func name(_ name: String?, _ id: TopicID) -> String {
            ids.first { $0.value == id }?.key ?? name ?? ""
        }
    }

    struct Outcome {
        let errors: [ErrorCode]
        /// The resources in the response, each with its error code.
        let results: [(name: String, error: Int16)]
    }

    enum Scope {
        /// One denial fails the request.
        case request
        /// The last of `needs` is checked for each resource.
        case resource
        /// The response leaves out the resources for which this access is denied.
        case listing(Access)
    }

    let api: ApiKey
    let versions: ClosedRange<Int16>
    let needs: [Access]
    let scope: Scope
    /// If it is not the usual one for the resource.
    var error: ErrorCode?
    let send: @Sendable (SecuredBroker, _ user: String, Call) throws -> Outcome

    var testDescription: String {
        "\(api.name) \(versions) \(needs.map { "\($0.operation) \($0.resource.type)" }) \(scope)"
    }

    private init<Request: RequestMessage>(
        _ needs: [Access], _ scope: Scope, _ versions: ClosedRange<Int16>?,
        _ request: @escaping @Sendable (Call) -> Request,
        _ results: @escaping @Sendable (Request.Response, Call) -> [(String, Int16)]
    ) {
        api = ApiKey(rawValue: Request.apiKey)!
        self.versions = versions?.clamped(to: api.validVersions) ?? api.validVersions
        self.needs = needs
        self.scope = scope
        send = { broker, user, call in
            let response = try broker.ask(request(call), version: call.version, as: user)
            let named = results(response, call).map { (name: $0.0, error: $0.1) }
            return Outcome(errors: response.errors(version: call.version), results: named)
        }
    }

    static func whole<Request: RequestMessage>(
        _ needs: [Access], versions: ClosedRange<Int16>? = nil, _ empty: Request,
        fill: @escaping @Sendable (inout Request, Call) -> Void = { _, _ in }
    ) -> AccessRule {
        AccessRule(needs, .request, versions, { call in filled(empty) { fill(&$0, call) } }, { _, _ in [] })
    }

    static func each<Request: RequestMessage>(
        _ needs: [Access], versions: ClosedRange<Int16>? = nil, _ empty: Request,
        fill: @escaping @Sendable (inout Request, Call) -> Void,
        results: @escaping @Sendable (Request.Response, Call) -> [(String, Int16)]
    ) -> AccessRule {
        AccessRule(needs, .resource, versions, { call in filled(empty) { fill(&$0, call) } }, results)
    }

    static func listing<Request: RequestMessage>(
        _ needs: [Access], shows: Access, versions: ClosedRange<Int16>? = nil, _ empty: Request,
        fill: @escaping @Sendable (inout Request, Call) -> Void,
        names: @escaping @Sendable (Request.Response, Call) -> [String]
    ) -> AccessRule {
        AccessRule(
            needs, .listing(shows), versions, { call in filled(empty) { fill(&$0, call) } },
            { names($0, $1).map { ($0, 0) } })
    }

    func failing(with error: ErrorCode) -> AccessRule { filled(self) { $0.error = error } }
}

extension Access {
    static func cluster(_ operation: Operation) -> Access { Access(operation, .cluster) }
    static func topic(_ operation: Operation, _ name: String = "a") -> Access {
        Access(operation, topic: name)
    }
    static func group(_ operation: Operation, _ name: String = "a") -> Access {
        Access(operation, group: name)
    }
    static func transaction(_ operation: Operation) -> Access { Access(operation, transactionalID: "a") }
}

package import Loops
package import Messages
import Metadata
import Requests
package import SchemaRegistry
import Synchronization
import Vocabulary

/// The registry's committed state at one offset of `_schemas`.
final class SchemaSnapshot: Sendable {
    let state: RegistryState
    /// The request that continues from here.
    let position: ReadSchemaLogRequest

    init(_ state: RegistryState = RegistryState(), at position: ReadSchemaLogRequest = ReadSchemaLogRequest())
    { (self.state, self.position) = (state, position) }
}

/// A broker's copy of the registry. `SchemaFollower` replaces it, and every thread reads it.
package final class SharedSchemas: Sendable {
    let cache: ParseCache = ParseCache()
    private let snapshot: Mutex<SchemaSnapshot> = Mutex(SchemaSnapshot())

    package static func of(_ broker: Broker) -> SharedSchemas { broker.schemaSlot.get(SharedSchemas.init) }

    var current: SchemaSnapshot { snapshot.withLock { $0 } }

    func publish(_ next: SchemaSnapshot) { _ = snapshot.withLock { exchange(&$0, with: next) } }

    /// - Parameter allows: nil if everything is allowed.
    package func call(_ request: SchemaRegistryRequest, allows: (@Sendable (Access) -> Bool)?) -> RegistryCall
    { call(request, on: current, allows: allows) }

    func call(
        _ request: SchemaRegistryRequest, on snapshot: SchemaSnapshot, allows: (@Sendable (Access) -> Bool)?
    ) -> RegistryCall {
        RegistryCall(request, state: snapshot.state, cache: cache) { allows?(Access($0)) ?? true }
    }
}

extension Access {
    init(_ access: SubjectAccess) {
        let operation: Operation =
            switch access.operation {
            case .describe: .describe
            case .write: .write
            case .delete: .delete
            case .configure: .alterConfigs
            }
        self.init(
            operation,
            access.subject.isContext
                ? .cluster : .topic((ACLBinding.subjectPrefix + access.subject.description).exact))
    }
}

/// Runs a request in the pool, because it may parse and compare large schemas.
final class RegistryWork: Work, @unchecked Sendable {
    private let call: RegistryCall
    private var outcome: RegistryOutcome?

    private init(_ call: RegistryCall) { self.call = call }

    static func run(
        _ call: RegistryCall, on loop: LoopEnvironment, completion: @escaping (RegistryOutcome) -> Void
    ) {
        let work = RegistryWork(call)
        loop.work.run(work) { work.outcome.map(completion) }
    }

    func step() -> Bool {
        outcome = call.run()
        return false
    }
}

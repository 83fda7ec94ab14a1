import BrokerRuntime
package import Messages
import Requests
package import SchemaRegistry
import Synchronization

/// The registry's committed state at one offset of `_schemas`.
final class SchemaSnapshot: Sendable {
    let state: RegistryState
    /// The request that continues from here.
    let position: ReadSchemaLogRequest
    let isLoaded: Bool

    init() { (state, position, isLoaded) = (RegistryState(), ReadSchemaLogRequest(), false) }

    init(_ state: RegistryState, at position: ReadSchemaLogRequest) {
        (self.state, self.position, isLoaded) = (state, position, true)
    }
}

/// A broker's copy of the registry. `SchemaFollower` replaces it, and every thread reads it.
package final class SharedSchemas: Sendable {
    let cache: ParseCache = ParseCache()
    let metrics: SchemaMetrics = SchemaMetrics()
    private let snapshot: Mutex<SchemaSnapshot> = Mutex(SchemaSnapshot())

    var current: SchemaSnapshot { snapshot.withLock { $0 } }

    func publish(_ next: SchemaSnapshot) { _ = snapshot.withLock { exchange(&$0, with: next) } }

    /// - Parameter permissions: nil if everything is allowed.
    package func call(_ request: SchemaRegistryRequest, _ permissions: SubjectPermissions?) -> RegistryCall {
        call(request, on: current, permissions)
    }

    func call(
        _ request: SchemaRegistryRequest, on snapshot: SchemaSnapshot, _ permissions: SubjectPermissions?,
        clusterID: String = ""
    ) -> RegistryCall {
        RegistryCall(request, state: snapshot.state, cache: cache, clusterID: clusterID) {
            permissions?.missingPermission(for: $0) == nil
        }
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
        loop.work.run(work, in: .validation) { work.outcome.map(completion) }
    }

    func step() -> Bool {
        outcome = call.run()
        return false
    }
}

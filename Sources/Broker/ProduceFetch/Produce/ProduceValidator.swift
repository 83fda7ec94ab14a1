package import BrokerRuntime
package import Records
package import Requests

/// Checks the contents of produced records. The one in a loop's registry postpones whatever would delay the loop.
package protocol ProduceValidator: RecordInspector {
    /// Renews the limit on the work for one connection's requests.
    func beginBurst()
    /// A validator for one postponed request, on another thread.
    func makeForPool() -> any ProduceValidator
    /// The last batch was postponed to let other work run. The next call must be for the same one.
    var isInterrupted: Bool { get }
    /// If a batch named something that this broker has not seen yet, catches up and calls `retry` with a new validator.
    func retryIfStale(on loop: LoopEnvironment, _ retry: @escaping (any ProduceValidator) -> Void) -> Bool
    /// For a request that is validated again.
    func discardViolations()
    func reportViolations(of context: RequestContext, on loop: LoopEnvironment)
}

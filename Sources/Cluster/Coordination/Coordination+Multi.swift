// Several writes as one transaction.
extension Coordination {
    /// All operations, or none. Each sees what those before it did.
    mutating func multi(
        _ operations: [ZnodeOperation], by caller: Caller, _ now: WriteMoment
    ) throws(CoordinationError) -> CoordinationDecision {
        try checkSession(of: caller)
        var writes: [ZnodeWrite] = []
        var results: [ZnodeResult] = []
        var bytes = 0
        overlay.begin()
        for operation in operations {
            do throws(CoordinationError) {
                let (write, result) = try decide(operation, by: caller, now)
                if let write {
                    bytes += write.sizeEstimate
                    if bytes > config.transactionBytesMax { throw .marshallingError }
                    writes.append(write)
                }
                results.append(result)
            } catch {
                overlay.rollBack()
                return .answer(.multi(Self.failed(at: results.count, of: operations.count, error)))
            }
        }
        overlay.end()
        return .commit(.writes(writes), .multi(results))
    }

    private static func failed(at index: Int, of count: Int, _ error: CoordinationError) -> [ZnodeResult] {
        (0..<count).map { .failed($0 < index ? .ok : $0 == index ? error : .runtimeInconsistency) }
    }
}

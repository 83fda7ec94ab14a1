/// The outcome of a transaction, shared by the models of its partitions.
///
/// The producer's response or the first read decides it. Everything seen later must agree.
package final class ModelTransaction {
    private var isCommitRequested = false
    /// Nil while the outcome is unknown.
    private(set) var isCommitted: Bool?

    var mayBeCommitted: Bool { isCommitted ?? isCommitRequested }

    package func requestCommit() { isCommitRequested = true }

    package func resolve(isCommitted seen: Bool, by witness: @autoclosure () -> String) throws(Violation) {
        guard seen ? mayBeCommitted : isCommitted != true else {
            let known = isCommitted.map { $0 ? "committed" : "aborted" } ?? "never committed"
            throw Violation(
                "a transaction has one outcome",
                "\(witness()) counts as \(seen ? "committed" : "aborted"), but its transaction was \(known)")
        }
        isCommitted = seen
    }
}

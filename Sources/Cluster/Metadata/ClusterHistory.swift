package import Vocabulary

/// Identifies one metadata log. The cluster id cannot: `format` repeats it, and it survives a recovery.
/// Brokers with different histories must not replicate to each other.
package struct ClusterHistory: Hashable, Sendable {
    package let id: UUID128
    /// How often the cluster was recovered from the loss of its majority.
    package let recoveries: Int32

    package init(id: UUID128, recoveries: Int32) {
        self.id = id
        self.recoveries = recoveries
    }

    package func encode(to out: inout FieldWriter) {
        out.put(id)
        out.put(recoveries)
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        self.init(id: try input.uuid(), recoveries: try input.integer(Int32.self))
    }
}

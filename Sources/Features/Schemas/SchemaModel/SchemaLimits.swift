/// The limits that docs/use/schema-registry.md states.
@usableFromInline package enum SchemaLimits {
    package static let textBytes: Int = 1 << 20
    /// A schema together with its direct and indirect references.
    package static let resolvedBytes: Int = 8 << 20
    package static let references: Int = 500
    /// Of a schema's text, and of a payload.
    @inlinable package static var depth: Int { 100 }
    package static let compatibilitySteps: Int = 5_000_000
    package static let reasons: Int = 50
    package static let decodedBytes: Int = 16 << 20
}

/// Limits work that is not proportional to the input. A step is about one visit of a schema node.
@usableFromInline package struct WorkBudget: Sendable {
    @usableFromInline package var remaining: Int

    package init(steps: Int) { remaining = steps }

    package init(payloadBytes: Int) { remaining = 5_000_000 + 200 * payloadBytes }

    /// False once the budget is exhausted.
    @inlinable package mutating func spend(_ steps: Int = 1) -> Bool {
        remaining -= Swift.min(steps, remaining + 1)
        return remaining >= 0
    }
}

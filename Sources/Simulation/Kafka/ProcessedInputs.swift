/// The transactions of consume-transform-produce loops, by the input offset that each has processed.
struct ProcessedInputs {
    private var attempts: [(input: Int32, offset: Int64, transaction: ModelTransaction)] = []

    mutating func begin(_ offset: Int64, of input: Int32) -> ModelTransaction {
        let transaction = ModelTransaction()
        attempts.append((input, offset, transaction))
        return transaction
    }

    /// Call after all output has been read, which decides every transaction that has any.
    /// - Parameter positions: the committed offset of each input.
    func check(positions: [Int32: Int64]) throws(Violation) {
        for (input, position) in positions.sorted(by: { $0.key < $1.key }) {
            let processed = attempts.filter { $0.input == input && $0.transaction.isCommitted == true }.map(
                \.offset
            ).sorted()
            guard processed != Array(0..<position) else { continue }
            throw Violation(
                "each input is processed exactly once",
                "input \(input) is at \(position), and has output for \(processed)")
        }
    }
}

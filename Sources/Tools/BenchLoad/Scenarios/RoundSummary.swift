import Vocabulary

/// The median and range of one figure over the rounds of a comparison.
package struct RoundSummary: Equatable {
    /// By round. Nil where a round has no such figure.
    package let values: [Double?]
    package let median: Double
    package let minimum: Double
    package let maximum: Double

    /// Nil if no round has the figure.
    package init?(_ values: [Double?]) {
        let sorted = values.compactMap { $0 }.sorted()
        guard let first = sorted.first, let last = sorted.last else { return nil }
        self.values = values
        median = (sorted[(sorted.count - 1) / 2] + sorted[sorted.count / 2]) / 2
        minimum = first
        maximum = last
    }

    /// Half the range, as a fraction of the median.
    package var spread: Double? { median == 0 ? nil : (maximum - minimum) / 2 / median }
}

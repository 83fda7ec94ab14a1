package import Vocabulary

/// Why a pushed data point is not exported.
package enum DropReason: String, CaseIterable, Sendable {
    case unrequested, unsupported, invalid, duplicate
    case clientLimit = "client_limit"
    case brokerLimit = "broker_limit"
}

/// A client's data point, with a name and labels that are valid in Prometheus' text format.
package struct Series: Sendable {
    package struct Key: Hashable, Sendable {
        package let name: String
        /// Sorted and escaped, each after a comma.
        package let labels: ExactText
    }

    /// None of the broker's own metrics begins with it.
    package static let namePrefix: String = "kafka_client_"
    static let nameBytesMax: Int = 200
    static let labelsMax: Int = 16
    static let labelBytesMax: Int = 1024
    /// Set by the broker, or meaningful to Prometheus.
    private static let reservedLabels: Set<String> = [
        "client_id", "client_instance_id", "principal", "cluster", "instance", "job", "le", "quantile",
    ]

    package let key: Key
    package let value: Double

    /// The type follows from the name, so that clients cannot disagree about it.
    package static func isCounter(_ name: String) -> Bool { name.hasSuffix("_total") }

    static func name(of metric: String, isCounter: Bool) -> String {
        let common = "org.apache.kafka."
        let rest = metric.utf8.dropFirst(metric.exact.hasPrefix(common) ? common.utf8.count : 0)
        let name = namePrefix + identifier(rest)
        return isCounter && !Self.isCounter(name) ? name + "_total" : name
    }

    /// Of attributes with the same label name, the last applies.
    /// - Returns: nil if they exceed a limit.
    static func labels(_ attributes: [(key: String, value: String)]) -> ExactText? {
        guard attributes.count <= labelsMax,
            attributes.reduce(0, { $0 + $1.key.utf8.count + $1.value.utf8.count }) <= labelBytesMax
        else { return nil }
        var values: [String: String] = [:]
        // To Prometheus, an empty label is the same as none.
        for (key, value) in attributes where !value.isEmpty {
            let name = identifier(key.utf8)
            let isAllowed = name.first?.isLetter == true && !reservedLabels.contains(name)
            values[isAllowed ? name : "reported_" + name] = value
        }
        return values.map { ",\($0.key)=\(quoted($0.value))" }.sorted().joined().exact
    }

    /// Scrapers differ in which control characters they accept, so none is passed on.
    static func quoted(_ value: String) -> String { Escape.prometheusLabel(Escape.terminal(value)) }

    private static func identifier(_ bytes: some Sequence<UInt8>) -> String {
        let safe = bytes.map { byte -> UInt8 in
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9": byte
            default: UInt8(ascii: "_")
            }
        }
        return String(decoding: safe, as: UTF8.self)
    }
}

/// The body of `/metrics` for a program other than the broker.
package struct MetricsPage {
    package static let contentType: String = "text/plain; version=0.0.4; charset=utf-8"

    package private(set) var text: String = ""

    package init() {}

    package mutating func counter(_ name: String, _ help: String, _ value: UInt64) {
        PrometheusText.counter(&text, name, help, value)
    }

    package mutating func gauge(_ name: String, _ help: String, _ value: Double) {
        PrometheusText.gauge(&text, name, help, value)
    }

    package mutating func gauge(_ name: String, _ help: String, byTopic values: [(String, Double)]) {
        PrometheusText.head(&text, name, "gauge", help)
        for (topic, value) in values {
            text += "\(name)\(PrometheusText.labels(["topic": topic])) \(value)\n"
        }
    }
}

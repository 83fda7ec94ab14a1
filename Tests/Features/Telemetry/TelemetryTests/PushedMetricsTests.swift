import Messages
import Telemetry
import Testing
import Vocabulary

@testable import ProtobufSchemas

struct PushedMetricsTests {
    private func field(_ number: Int, _ parts: [UInt8]...) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendField(number, .delimited, parts.flatMap { $0 }[...])
        return bytes
    }

    private func attribute(_ number: Int, _ key: String, _ value: String) -> [UInt8] {
        field(number, field(1, Array(key.utf8)), field(2, field(1, Array(value.utf8))))
    }

    private func point(_ value: Double, _ labels: [(String, String)] = []) -> [UInt8] {
        field(1, [0x21], withUnsafeBytes(of: value) { Array($0) }, labels.flatMap { attribute(7, $0, $1) })
    }

    private func metric(_ name: String, kind: Int = 5, _ data: [UInt8]...) -> [UInt8] {
        let metric = field(2, field(1, Array(name.utf8)), field(kind, data.flatMap { $0 }))
        return field(1, field(1, attribute(1, "group_id", "g")), field(2, metric))
    }

    private func decode(_ metrics: [UInt8]..., prefix: ExactText = "*") throws -> PushedMetrics {
        var push = PushTelemetryRequest()
        push.metrics = metrics.flatMap { $0 }
        let requested = RequestedMetrics(prefixes: [prefix], intervalMs: 100)
        return try PushedMetrics(push, requested: requested, bytesMax: 1 << 20)
    }

    private func lines(_ pushed: PushedMetrics) -> [String] {
        pushed.series.map { "\($0.key.name)\($0.key.labels) \($0.value)" }
    }

    private var sample: [UInt8] {
        let labels = [("node.id", "1"), ("principal", "\"x"), ("__name__", "up")]
        return metric("org.apache.kafka.producer.request.latency.avg", point(2.5, labels), point(.nan))
            + metric("sent", kind: 7, field(1, [0x31, 7, 0, 0, 0, 0, 0, 0, 0]), [0x10, 2, 0x18, 1])
    }

    @Test func `gauges and sums get Prometheus names, and cannot set reserved labels`() throws {
        let expected = [
            #"kafka_client_producer_request_latency_avg,group_id="g",node_id="1","#
                + #"reported___name__="up",reported_principal="\"x" 2.5"#,
            #"kafka_client_producer_request_latency_avg,group_id="g" nan"#,
            #"kafka_client_sent_total,group_id="g" 7.0"#,
        ]
        let pushed = try decode(sample)
        #expect(lines(pushed) == expected)
        #expect(pushed.latencyMs.average == 2.5)
    }

    @Test func `each dropped point is counted with its reason`() throws {
        let long = String(repeating: "a", count: 1025)
        let pushed = try decode(
            metric("a.b", point(1), point(2, [("empty", "")])), metric("a-b", point(3)),
            metric("b", point(1)),
            metric("a.histogram", kind: 9, field(1)), metric("a.delta", kind: 7, point(1), [0x10, 1]),
            metric(long, point(1)),
            metric("a.c", field(1), point(1, [("k", long)]), point(1, (0..<16).map { ("k\($0)", "v") })),
            prefix: "a")
        #expect(lines(pushed) == [#"kafka_client_a_b,group_id="g" 1.0"#])
        #expect(pushed.dropped == [.duplicate: 2, .unrequested: 1, .unsupported: 2, .invalid: 4])
        let many = try decode(metric("a", (0..<1005).flatMap { point(1, [("partition", "\($0)")]) }), sample)
        #expect(many.series.count == 1000)
        #expect(many.dropped == [.clientLimit: 8] && many.latencyMs.average == 2.5)
    }

    @Test func `a mutated push is rejected or yields valid series`() {
        let valid = /kafka_client_[a-zA-Z0-9_]+(,[a-zA-Z][a-zA-Z0-9_]*="([^"\\\x00-\x1F]|\\["\\])+")*/
            .matchingSemantics(.unicodeScalar)
        var random = SeededGenerator(seed: 714)
        var (accepted, rejected) = (0, 0)
        let original = sample
        for _ in 0..<4000 {
            var bytes = original
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let at = Int.random(in: bytes.indices, using: &random)
                switch Int.random(in: 0..<8, using: &random) {
                case 0: bytes.remove(at: at)
                case 1: bytes.insert(contentsOf: [UInt8](repeating: 0xFF, count: 9), at: at)
                case 2, 3: bytes[at] ^= 1 << UInt8.random(in: 0..<8, using: &random)
                default: bytes[at] = UInt8.random(in: 0...255, using: &random)
                }
            }
            guard let pushed = try? decode(bytes) else {
                rejected += 1
                continue
            }
            accepted += 1
            let keys = pushed.series.map { $0.key.name + $0.key.labels.text }
            let invalid = keys.filter { $0.wholeMatch(of: valid) == nil }
            #expect(invalid.isEmpty, "\(bytes)")
            #expect(pushed.latencyMs.average.isFinite)
        }
        #expect(min(accepted, rejected) > 500)
    }
}

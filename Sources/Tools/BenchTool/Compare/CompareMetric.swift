import BenchLoad

/// A figure that `bench compare` takes from the JSON result of each run.
struct CompareMetric {
    let title: String
    let path: [String]
    let higherIsBetter: Bool

    private init(_ title: String, _ path: String..., higherIsBetter: Bool = false) {
        self.title = title
        self.path = path
        self.higherIsBetter = higherIsBetter
    }

    private static let percentiles: [String] = ["p50", "p99", "p99.9", "max"]

    static var kafka: [CompareMetric] {
        [
            CompareMetric("capacity, records/s", "capacity", "recordsPerSecond", higherIsBetter: true),
            CompareMetric("throughput, MB/s", "mbPerSecond", higherIsBetter: true),
            CompareMetric("throughput, records/s", "recordsPerSecond", higherIsBetter: true),
            CompareMetric("broker CPU, s/GB", "broker", "cpuSecondsPerGB"),
            CompareMetric("broker CPU, s/million records", "broker", "cpuSecondsPerMillionRecords"),
            CompareMetric("broker memory, MB", "broker", "residentMB"),
        ] + percentiles.map { CompareMetric("latency \($0), ms", "latencyMs", $0) }
    }

    static var znode: [CompareMetric] {
        let latencies: [CompareMetric] = ZnodeOperation.allCases.flatMap { operation in
            percentiles.map {
                CompareMetric("\(operation.name) latency \($0), ms", "latencyMs", operation.name, $0)
            }
        }
        return [
            CompareMetric("throughput, operations/s", "operationsPerSecond", higherIsBetter: true),
            CompareMetric("broker CPU, s/million operations", "broker", "cpuSecondsPerMillionOperations"),
            CompareMetric("broker memory, MB", "broker", "residentMB"),
        ] + latencies
    }
}

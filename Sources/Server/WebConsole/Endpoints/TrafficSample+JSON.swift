import BrokerRuntime
package import JSONValues
package import Messages
import Vocabulary

extension TrafficHistory.Sample {
    package init(_ entry: DescribeClusterResponse.TrafficSample) {
        self.init()
        (producedBytes, producedRecords) = (entry.producedBytes, entry.producedRecords)
        (fetchedBytes, latency) = (entry.fetchedBytes, LatencyHistogram(counts: entry.latencyCounts))
        phases = ProducePhases(values: entry.phaseNanoseconds)
        for wait in entry.followerWaits { followerWaitMs[BrokerID(wait.brokerId)] = wait.waitMs }
    }

    package func json(second: Int64) -> JSON {
        func milliseconds(_ nanoseconds: Double?) -> JSON {
            .of(nanoseconds.map { ($0 / 1000).rounded() / 1000 })
        }
        let requests = latency.total
        let isSplit = requests > 0 && phases != ProducePhases()
        let means: [(String, JSON)] = zip(ProducePhases.names, phases.values).map {
            ($0 + "Ms", milliseconds(isSplit ? Double($1) / Double(requests) : nil))
        }
        let waits: [JSON] = followerWaitMs.sorted { $0.key < $1.key }.map {
            ["broker": .of($0.value), "waitMs": .int($1)]
        }
        let totals: JSON = [
            "time": .int(second * 1000), "producedBytes": .int(producedBytes),
            "producedRecords": .int(producedRecords),
            "fetchedBytes": .int(fetchedBytes), "produceRequests": .int(requests),
            "latencyP50Ms": milliseconds(latency.nanoseconds(atQuantile: 0.5)),
            "latencyP99Ms": milliseconds(latency.nanoseconds(atQuantile: 0.99)),
            "followerWaits": .array(waits),
        ]
        return totals.adding(.object(means))
    }
}

package import Admin
package import JSONValues

extension DescribedGroup.StreamsThread {
    package var json: JSON {
        [
            "processId": .string(process), "endpoint": endpoint.map(JSON.string) ?? .null,
            "activeTasks": .array(active.map(JSON.string)),
            "standbyTasks": .array(standby.map(JSON.string)),
        ]
    }
}

extension ClusterDiagnosis.Finding {
    package var json: JSON {
        ["code": .string(code), "message": .string(message), "remedy": .string(remedy)]
    }
}

extension ClusterDiagnosis {
    package var problemsJSON: JSON {
        .array(zip(problems, causes).map { $0.json.adding(["causedBy": .of($1)]) })
    }
}

extension StopCheck {
    package static func json(of obstacles: [Finding]) -> JSON {
        ["canStop": .bool(obstacles.isEmpty), "obstacles": .array(obstacles.map(\.json))]
    }
}

extension JSON {
    package static func fields(of rate: TrafficRates.Rate?) -> JSON {
        ["producedBytesPerSecond": .of(rate?.produced), "fetchedBytesPerSecond": .of(rate?.consumed)]
    }
}

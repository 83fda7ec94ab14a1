import Admin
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

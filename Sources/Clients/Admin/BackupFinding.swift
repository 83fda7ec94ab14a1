import Messages

/// Words the topics that restore points do not cover, for `cluster status` and the console.
enum BackupFinding {
    private static let examplesMax: Int = 10

    static func findings(of coverage: DescribeClusterResponse.BackupCoverage?) -> [ClusterDiagnosis.Finding] {
        guard let coverage, case let count = Int(coverage.uncoveredCount), count > 0 else { return [] }
        let examples: ArraySlice<String> = coverage.uncoveredTopics.prefix(examplesMax)
        var names: String = examples.isEmpty ? "" : ": " + examples.joined(separator: ", ")
        if !examples.isEmpty, count > examples.count { names += " and \(count - examples.count) more" }
        return [
            ClusterDiagnosis.Finding(
                code: "topics_without_backup",
                message: "Restore points do not cover \(count) \(count == 1 ? "topic" : "topics")\(names).",
                remedy:
                    "To back them up, remove remote.storage.enable=false and remote.log.copy.disable=true from the topics, and log.remote.storage.enable=false "
                    + "from the cluster. After an upgrade, run 'needletail cluster upgrade --finalize'. The next restore point then covers them."
            )
        ]
    }
}

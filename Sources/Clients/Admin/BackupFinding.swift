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
                    "Run 'needletail config set --cluster log.remote.storage.enable=true', or set remote.storage.enable=true "
                    + "on each topic. A topic with remote.storage.enable=false or remote.log.copy.disable=true stays out until you change that."
            )
        ]
    }
}

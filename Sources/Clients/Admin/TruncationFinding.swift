import Messages
import Vocabulary

/// Words the saved copies of possibly acknowledged records for `cluster status` and the console.
enum TruncationFinding {
    private static let schemasRemedy: String =
        " Dismiss a directory of \(TopicName.schemas) that 'mirror demote' saved. Replay any other only in this cluster, "
        + "and only if nothing was registered since, with '--topic \(TopicName.schemas) --allow-compacted'."

    /// One for each broker that has any.
    static func findings(of tails: [Int32: DescribeClusterResponse.UnresolvedTails]) -> [ClusterDiagnosis
        .Finding]
    {
        tails.filter { $1.total > 0 }.sorted { $0.key < $1.key }.map { id, tails in
            let unlisted = Int(tails.total) - tails.paths.count
            let paths =
                tails.paths.map { Escape.shellWord($0) }.joined(separator: ", ")
                + (unlisted > 0 ? " and \(unlisted) more, which each hold a file named 'unresolved'" : "")
            let hasSchemas = tails.paths.contains {
                $0.split(separator: "/").last?.hasPrefix("\(TopicName.schemas)-0.") == true
            }
            return ClusterDiagnosis.Finding(
                code: "truncated_records",
                message:
                    "Broker \(id) truncated records that may have been acknowledged, and saved them in \(paths), as far as the disk had room.",
                remedy: "On that broker's host, run 'needletail log replay DIRECTORY' to produce them again, "
                    + "or 'needletail log dismiss DIRECTORY' to give them up. A directory with a "
                    + "partition.metadata file is a whole corrupt replica: first read 'Corrupt replicas' in the manual."
                    + (hasSchemas ? schemasRemedy : "")
            )
        }
    }
}

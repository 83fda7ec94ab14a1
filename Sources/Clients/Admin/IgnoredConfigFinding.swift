import Messages
import Vocabulary

/// Describes the configs that are set, but that the nodes do not apply.
enum IgnoredConfigFinding {
    static func findings(of reports: [Int32: [DescribeClusterResponse.IgnoredConfig]]) -> [ClusterDiagnosis
        .Finding]
    {
        let nodes = reports.keys.sorted()
        func names(_ scope: String, of nodes: [Int32]) -> [String] {
            let entries: [DescribeClusterResponse.IgnoredConfig] = nodes.flatMap { reports[$0] ?? [] }
            return Set(entries.filter { $0.scope == scope }.map(\.name)).sorted().map { Escape.shellWord($0) }
        }
        var found = nodes.map {
            stored(names("broker", of: [$0]), for: "node \($0)", option: "--broker \($0)")
        }
        found.append(stored(names("cluster", of: nodes), for: "all brokers", option: "--cluster"))
        for kind in ["topic", "group"] {
            found.append(stored(names(kind, of: nodes), for: "some \(kind)s", option: "--\(kind) NAME"))
        }
        let ofFiles = names("file", of: nodes).joined(separator: ", ")
        if !ofFiles.isEmpty {
            found.append(
                ClusterDiagnosis.Finding(
                    code: "ignored_property",
                    message: "These configured properties have no effect: \(ofFiles).",
                    remedy:
                        "They can be removed. On each node, 'needletail config check' gives their places and the reasons."
                ))
        }
        return found.compactMap { $0 }
    }

    private static func stored(_ names: [String], for owner: String, option: String) -> ClusterDiagnosis
        .Finding?
    {
        if names.isEmpty { return nil }
        return ClusterDiagnosis.Finding(
            code: "ignored_dynamic_config",
            message:
                "These dynamic configs of \(owner) have no effect, even after a restart: \(names.joined(separator: ", ")).",
            remedy: "Run 'needletail config unset \(option) \(names.joined(separator: " "))'.")
    }
}

import Client
import Vocabulary

/// The value of `mirror.source` and `mirror.promoted`: `CLUSTER_ID/TOPIC_ID`.
struct MirrorOrigin: Equatable, CustomStringConvertible {
    let cluster: String
    /// Empty if the source has no topic ids.
    let topic: String

    init(_ text: String) {
        let slash: String.Index = text.lastIndex(of: "/") ?? text.endIndex
        (cluster, topic) = (String(text[..<slash]), String(text[slash...].dropFirst()))
    }

    init(of topic: ClusterView.Topic?, in view: ClusterView) {
        (cluster, self.topic) = (view.clusterID ?? "", Self.id(of: topic))
    }

    var description: String { "\(cluster)/\(topic)" }

    /// A restore keeps the topic ids, also under a new cluster id.
    func hasID(of other: ClusterView.Topic?) -> Bool { !topic.isEmpty && topic == Self.id(of: other) }

    /// Whether it names that cluster, or the one that its topic `name` was restored from.
    func isIn(_ view: ClusterView, name: ExactText) -> Bool {
        cluster == view.clusterID ?? "" || hasID(of: view.topics[name])
    }

    private static func id(of topic: ClusterView.Topic?) -> String {
        topic.flatMap { $0.id == .zero ? nil : "\($0.id)" } ?? ""
    }
}

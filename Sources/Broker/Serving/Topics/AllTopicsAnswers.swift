import Messages
import Metadata
import Partitions
import Vocabulary

/// Answers to "which topics are there", whole frames, kept while the topology stays as it is.
///
/// No other request is as small for so large an answer, and clients repeat it all the while.
struct AllTopicsAnswers {
    /// What answers differ by, but for the correlation ID.
    struct Form: Hashable {
        let listener: String
        let version: Int16
        let tellsClusterOperations: Bool
        let tellsTopicOperations: Bool

        /// - Returns: nil: the request is for some topics only.
        init?(_ request: MetadataRequest, version: Int16, listener: String) {
            guard ClusterView.asksForAll(request, version: version) else { return nil }
            self.listener = listener
            self.version = version
            tellsClusterOperations = request.includeClusterAuthorizedOperations
            tellsTopicOperations = request.includeTopicAuthorizedOperations
        }
    }

    private var topologyVersion: UInt64 = 0
    private var frames = [Form: [UInt8]]()
    private(set) var byteCount = 0
    private var names: (version: UInt64, sorted: [String])?

    /// Of one loop, all forms together. What is longer is made anew each time.
    static let bytesMax = 8 << 20

    /// - Parameter make: encodes the answer; called when it is not here.
    mutating func frame(_ form: Form, topologyVersion: UInt64, make: () -> [UInt8]) -> [UInt8] {
        if topologyVersion != self.topologyVersion {
            clear()
            self.topologyVersion = topologyVersion
        }
        if let known = frames[form] { return known }
        let frame = make()
        if frame.count > Self.bytesMax { return frame }
        if byteCount + frame.count > Self.bytesMax { clear() }
        frames[form] = frame
        byteCount += frame.count
        return frame
    }

    /// Sorted.
    mutating func names(of topology: Topology) -> [String] {
        if names?.version != topology.version { names = (topology.version, topology.image.topicsByName.map(\.name)) }
        return names!.sorted
    }

    private mutating func clear() {
        frames.removeAll()
        byteCount = 0
    }
}

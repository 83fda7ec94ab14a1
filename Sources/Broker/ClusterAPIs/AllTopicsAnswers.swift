import BrokerRuntime
import Messages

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
        /// Set if there is an authorizer. A change of the ACLs is also a new topology version.
        var principal: Principal?
        var address: String = ""
        var includesRestoringTopics: Bool = false

        /// - Returns: nil: the request is for some topics only.
        init?(_ request: MetadataRequest, version: Int16, listener: String) {
            guard request.asksForAllTopics(version: version) else { return nil }
            self.listener = listener
            self.version = version
            tellsClusterOperations = request.includeClusterAuthorizedOperations
            tellsTopicOperations = request.includeTopicAuthorizedOperations
        }
    }

    private var topologyVersion: UInt64 = 0
    private var frames = [Form: EncodedResponse]()
    private(set) var byteCount = 0

    /// Of one loop, all forms together. What is longer is made anew each time.
    static let bytesMax = 8 << 20

    /// - Parameter make: encodes the answer; called when it is not here.
    mutating func response(_ form: Form, topologyVersion: UInt64, make: () -> EncodedResponse) -> EncodedResponse {
        if topologyVersion != self.topologyVersion {
            clear()
            self.topologyVersion = topologyVersion
        }
        if let known = frames[form] { return known }
        let response = make()
        if response.frame.count > Self.bytesMax { return response }
        if byteCount + response.frame.count > Self.bytesMax { clear() }
        frames[form] = response
        byteCount += response.frame.count
        return response
    }

    private mutating func clear() {
        frames.removeAll()
        byteCount = 0
    }
}

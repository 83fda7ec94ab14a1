import Admin
import Client
package import Messages
import Metadata
import Vocabulary

/// The registered brokers, or through a controller listener the voters, and the levels of metadata.version that each one reports (KIP-584).
package struct VersionSurvey {
    package let cluster: DescribeClusterResponse
    /// The highest level that any broker knows to be finalized.
    package let finalized: Int16
    /// Whether every responding broker has applied that level.
    package let isSettled: Bool
    package private(set) var supported: [Int32: (min: Int16, max: Int16)] = [:]
    /// Unfenced brokers that did not respond, with the reason.
    package private(set) var unreachable: [Int32: String] = [:]

    /// A hung broker must not delay the report on the others.
    static let responseMs: Int64 = 2000
    /// For a broker without the feature, such as Kafka with ZooKeeper.
    private static let implied = MetadataVersion.initial.rawValue

    package init(_ session: any SurveyConnection) throws {
        cluster = try session.describeNodes()
        let request = ApiVersionsRequest(clientSoftwareName: "needletail", clientSoftwareVersion: "1")
        var levels = [Self.level(in: try session.call(request, to: .any))]
        let running = cluster.brokers.filter { !$0.isFenced }
        let results = try session.callEach(
            request, to: running.map { .broker(BrokerID($0.brokerId)) }, withinMs: Self.responseMs)
        for (broker, result) in zip(running, results) {
            let id: Int32 = broker.brokerId
            switch result {
            case .failure(.timedOut):
                unreachable[id] = "no response from \(Endpoint(host: broker.host, port: broker.port))"
            case .failure(let error): unreachable[id] = "\(error)"
            case .success(let response):
                let range = response.supportedFeatures.first { $0.name == MetadataVersion.feature }
                supported[id] = (range?.minVersion ?? Self.implied, range?.maxVersion ?? Self.implied)
                levels.append(Self.level(in: response))
            }
        }
        finalized = levels.max()!
        isSettled = levels.min() == finalized
    }

    private static func level(in response: ApiVersionsResponse) -> Int16 {
        response.finalizedFeatures.first { $0.name == MetadataVersion.feature }?.maxVersionLevel ?? implied
    }
}

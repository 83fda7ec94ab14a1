/// Whether DeleteTopics waits for a restore point with the topic's newest records.
///
/// The request has no field for this, so Needletail's own tools choose with their `client.id`.
package enum BackupBeforeDeletion: Sendable {
    /// Without the point, the topic stays.
    case required
    /// The topic is deleted after a limited wait, because a Kafka client has no way to override a refusal.
    case attempted
    case skipped

    package static let requiringClientID: String = "needletail-delete"
    package static let skippingClientID: String = "needletail-delete-without-backup"
    package static let httpClientID: String = "needletail-http"

    package init(clientID: String?) {
        switch clientID ?? "" {
        case Self.requiringClientID, Self.httpClientID: self = .required
        case Self.skippingClientID, InternalTopic.forceDeleteClientID: self = .skipped
        default: self = .attempted
        }
    }
}

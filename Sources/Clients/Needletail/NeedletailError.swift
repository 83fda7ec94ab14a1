import Admin
import Client
import ClientSessions
import Vocabulary
import ZooKeeper

/// A failure of the library. A cancelled call throws `CancellationError` instead, and may still take effect.
public struct NeedletailError: Error, CustomStringConvertible {
    /// What has failed. Later releases may add kinds.
    public struct Kind: Hashable, Sendable, CustomStringConvertible {
        /// The kind's name.
        public let description: String

        /// The call or the configuration is wrong.
        public static let invalidArgument: Kind = Kind(description: "invalidArgument")
        /// Retries did not succeed in time. A change may have been applied nevertheless.
        public static let unavailable: Kind = Kind(description: "unavailable")
        /// TLS or SASL has failed, or an ACL is missing.
        public static let accessDenied: Kind = Kind(description: "accessDenied")
        /// There is no such topic, partition, offset, group or znode.
        public static let notFound: Kind = Kind(description: "notFound")
        /// The topic or znode exists.
        public static let alreadyExists: Kind = Kind(description: "alreadyExists")
        /// A rebalance, an abort or another znode version has overtaken the call. Start it again.
        public static let conflict: Kind = Kind(description: "conflict")
        /// Another process may be the leader. Or a producer must be replaced, because another has its transactional id
        /// or its transaction has timed out.
        public static let fenced: Kind = Kind(description: "fenced")
        /// The server has refused for another reason, or sent invalid data.
        public static let refused: Kind = Kind(description: "refused")
        /// The client was closed.
        public static let closed: Kind = Kind(description: "closed")
    }

    /// What has failed.
    public let kind: Kind
    /// The error code of Kafka's or ZooKeeper's protocol, if there is one.
    public private(set) var code: Int?
    /// The cause, for people.
    public private(set) var description: String

    static let closed: NeedletailError = NeedletailError(.closed, "the client is closed")

    /// Creates an error, for the tests of an application.
    public init(kind: Kind, code: Int? = nil, description: String) {
        (self.kind, self.code, self.description) = (kind, code, description)
    }

    init(_ kind: Kind, _ description: String) { (self.kind, self.description) = (kind, description) }

    init(_ error: any Error, about subject: String? = nil) {
        switch error {
        case let error as NeedletailError: self = error
        case let error as SessionError: self.init(session: error)
        case let error as PartitionError: self.init(error.cause, about: "\(error.place)")
        case let error as ResourceError:
            self.init(ClientError.broker(error.code, error.message), about: error.resource)
        case ClientError.broker(let code, _):
            self.init(Self.kind(of: code), "\(error)")
            self.code = Int(code.rawValue)
        case ClientError.authentication(let reason): self.init(.accessDenied, reason)
        case let code as ResultCode:
            self.init(Self.kind(of: code), "\(code)")
            self.code = Int(code.rawValue)
        default: self.init((error as? ClientError)?.isRetriable == true ? .unavailable : .refused, "\(error)")
        }
        if let subject { description = "\(subject): \(description)" }
    }

    private init(session error: SessionError) {
        switch error {
        case .closed: self = .closed
        case .invalid(let reason): self.init(.invalidArgument, reason)
        case .conflict(let reason): self.init(.conflict, reason)
        case .cluster(let cause): self.init(cause)
        case .topic(let name, let cause): self.init(cause, about: "topic \(name)")
        case .partition(let place, .broker(.offsetOutOfRange, _)):
            self.init(
                ClientError.broker(
                    .offsetOutOfRange,
                    "the next offset is not in the log, so records may have been deleted unread; seek, reset the group's offsets, or set continuesAfterDeletedRecords"
                ), about: "\(place)")
        case .partition(let place, let cause): self.init(cause, about: "\(place)")
        case .group(let name, let cause): self.init(cause, about: "group \(name)")
        case .znode(let path, let code): self.init(code, about: path)
        case .unreadable(let place, let offset, let cause):
            self.init(.refused, "\(place): the records from offset \(offset) cannot be read: \(cause)")
        }
    }

    private static func kind(of code: ErrorCode) -> Kind {
        switch code {
        case .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIdAuthorizationFailed:
            .accessDenied
        case .unknownTopicOrPartition, .unknownTopicId, .groupIdNotFound, .offsetOutOfRange: .notFound
        case .topicAlreadyExists: .alreadyExists
        case .illegalGeneration, .unknownMemberId, .staleMemberEpoch, .rebalanceInProgress,
            .invalidProducerEpoch, .invalidTxnState, .transactionAbortable, .invalidProducerIdMapping:
            .conflict
        case .producerFenced: .fenced
        case .outOfOrderSequenceNumber: .unavailable
        default: code.isRetriable ? .unavailable : .refused
        }
    }

    private static func kind(of code: ResultCode) -> Kind {
        switch code {
        case .noAuth, .authFailed: .accessDenied
        case .noNode: .notFound
        case .nodeExists: .alreadyExists
        case .badVersion: .conflict
        case .badArguments: .invalidArgument
        default: code.isTemporary ? .unavailable : .refused
        }
    }
}

func require(_ condition: Bool, _ message: @autoclosure () -> String) throws {
    if !condition { throw NeedletailError(.invalidArgument, message()) }
}

/// The protocol's strings have a 16-bit length.
func require(name: String, of subject: StaticString) throws {
    try require(
        (1...Int(Int16.max)).contains(name.utf8.count), "\(subject) must have 1 to \(Int16.max) bytes")
}

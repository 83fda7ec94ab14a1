package import BrokerRuntime
import Metadata
import Vocabulary

/// What the three configuration APIs share.
extension Access {
    package init(_ operation: Operation, configResource type: Int8, name: String) {
        switch ConfigResource.Kind(rawValue: type) {
        case .topic: self.init(operation, topic: name)
        case .group: self.init(operation, group: name)
        default: self.init(operation, .cluster)
        }
    }
}

extension Router {
    /// Only the broker itself knows its static configuration and log level.
    package func destination(for operation: Access.Operation, onConfigResource type: Int8, name: String)
        -> Destination
    {
        if let denied = denial(of: Access(operation, configResource: type, name: name)) { return denied }
        let kind = ConfigResource.Kind(rawValue: type)
        guard kind == .broker || kind == .brokerLogger, let id = Int32(name) else { return .here }
        return broker(BrokerID(id))
    }
}

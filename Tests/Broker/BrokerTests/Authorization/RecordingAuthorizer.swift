import Metadata
import Synchronization

@testable import BrokerRuntime

/// Records what it is asked, and allows what `rule` does.
final class RecordingAuthorizer: Authorizer {
    let denials = DenialLog()
    let checks = Mutex<[(access: Access, origin: RequestOrigin)]>([])
    private let rule: @Sendable (Access) -> Bool
    private let isEveryoneBroker: Bool

    init(isEveryoneBroker: Bool = false, _ rule: @escaping @Sendable (Access) -> Bool = { _ in true }) {
        self.isEveryoneBroker = isEveryoneBroker
        self.rule = rule
    }

    func isSuperUser(_ principal: Principal) -> Bool { isEveryoneBroker }

    func allows(_ access: Access, for origin: RequestOrigin, acls: ACLIndex) -> Bool {
        checks.withLock { $0.append((access, origin)) }
        return rule(access)
    }
}

import BrokerRuntime
import Metadata
import Synchronization
import Vocabulary

/// The broker's share sessions by group and member, so that a member can use its session on any connection.
/// Another principal can neither use nor replace it.
final class ShareSessionDirectory: Sendable {
    private struct Name: Hashable {
        let key: ShareSession.Key
        let principal: Principal
    }

    private let sessions: Mutex<[Name: ShareSession]> = Mutex([:])

    subscript(key: ShareSession.Key, of principal: Principal) -> ShareSession? {
        sessions.withLock { $0[Name(key: key, principal: principal)] }
    }

    /// Closes the member's previous session.
    func insert(_ session: ShareSession) {
        let name = Name(key: session.key, principal: session.principal)
        let previous = sessions.withLock { $0.updateValue(session, forKey: name) }
        if previous !== session { previous?.close() }
    }

    func close(_ session: ShareSession) {
        let name = Name(key: session.key, principal: session.principal)
        sessions.withLock { if $0[name] === session { $0[name] = nil } }
        session.close()
    }
}

import Authentication
import HTTPClients
package import Principals
import Synchronization
package import TLS

/// Keeps a key set (JWKS) current. When a refresh fails, the previous keys stay in use.
/// A valid set without keys is no failure: it withdraws them all.
package final class KeySetSource: Sendable {
    package struct Settings: Equatable, Sendable {
        package var endpoint: OAuthEndpoint
        var tls: TLSSettings
        var refreshMs: Int64
        var backoff: Refresher.Backoff

        package init(
            endpoint: OAuthEndpoint, tls: TLSSettings, refreshMs: Int64, backoffMs: Int64, backoffMaxMs: Int64
        ) {
            (self.endpoint, self.tls, self.refreshMs) = (endpoint, tls, refreshMs)
            backoff = Refresher.Backoff(initialMs: backoffMs, maximumMs: backoffMaxMs)
        }
    }

    private static let timeoutMs: Int64 = 10_000
    private static let refreshMinMs: Int64 = 100
    private static let filePollMs: Int64 = 1000

    package let settings: Settings
    package let keys: SharedKeySet
    private let refresher: Refresher
    private let loadedDocument: Mutex<[UInt8]?> = Mutex(nil)

    package init(_ settings: Settings) {
        let refresher = Refresher(backoff: settings.backoff)
        self.settings = settings
        self.refresher = refresher
        keys = SharedKeySet { refresher.request() }
    }

    /// Blocks until the keys are loaded.
    /// - Parameter onChange: called with the key ids after the first load, and whenever they change.
    package func start(
        onChange: @escaping @Sendable ([String]) -> Void, onFailure: @escaping @Sendable (OAuthError) -> Void
    ) throws(OAuthError) {
        let load: Refresher.Load = { [self] () throws(OAuthError) in
            if try replaceKeys(with: fetch()) { onChange(keys.current.keyIDs) }
            let limitMs: Int64 = if case .file = settings.endpoint { Self.filePollMs } else { .max }
            return max(min(settings.refreshMs, limitMs), Self.refreshMinMs)
        }
        try refresher.start(load, onFailure: onFailure)
    }

    /// Reads a key set in a file, and contacts no server.
    package func checkFile() throws(OAuthError) {
        if case .file = settings.endpoint { _ = try replaceKeys(with: fetch()) }
    }

    package func stop() { refresher.stop() }

    /// - Returns: whether the key ids have changed.
    private func replaceKeys(with document: [UInt8]) throws(OAuthError) -> Bool {
        let (previous, previousDocument) = (keys.current, loadedDocument.withLock { $0 })
        if document == previousDocument { return false }
        do {
            keys.replace(with: try JSONWebKeySet(parsing: document, allowsEmpty: previousDocument != nil))
        } catch {
            throw OAuthError(error.description)
        }
        loadedDocument.withLock { $0 = document }
        return previous.count != keys.current.count || previous.keyIDs != keys.current.keyIDs
    }

    private func fetch() throws(OAuthError) -> [UInt8] {
        switch settings.endpoint {
        case .file(let path): return try OAuthEndpoint.read(file: path)
        case .remote(let remote):
            let response = try HTTPRequest(url: remote, tls: settings.tls, timeoutMs: Self.timeoutMs)
                .send()
            guard response.status == 200 else { throw response.failure() }
            return response.body
        }
    }
}

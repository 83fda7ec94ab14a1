import Authentication
import TLS

/// Keeps a key set (JWKS) current. When a refresh fails, the previous keys stay in use.
final class KeySetSource: Sendable {
    struct Settings: Equatable, Sendable {
        var endpoint: OAuthEndpoint
        var tls: TLSSettings
        var refreshMs: Int64
        var backoff: Refresher.Backoff
    }

    private static let timeoutMs: Int64 = 10_000
    private static let refreshMinMs: Int64 = 100

    let settings: Settings
    let keys: SharedKeySet
    private let refresher: Refresher

    init(_ settings: Settings) {
        let refresher = Refresher(backoff: settings.backoff)
        self.settings = settings
        self.refresher = refresher
        keys = SharedKeySet { refresher.request() }
    }

    /// Blocks until the keys are loaded.
    /// - Parameter onChange: called with the key ids after the first load, and whenever they change.
    func start(
        onChange: @escaping @Sendable ([String]) -> Void, onFailure: @escaping @Sendable (OAuthError) -> Void
    ) throws(OAuthError) {
        let load: Refresher.Load = { [self] () throws(OAuthError) in
            let (previous, loaded) = (keys.current, try fetch())
            keys.replace(with: loaded)
            if previous.count != loaded.count || previous.keyIDs != loaded.keyIDs { onChange(loaded.keyIDs) }
            return max(settings.refreshMs, Self.refreshMinMs)
        }
        try refresher.start(load, onFailure: onFailure)
    }

    func stop() { refresher.stop() }

    private func fetch() throws(OAuthError) -> JSONWebKeySet {
        let document: [UInt8]
        switch settings.endpoint {
        case .file(let path): document = try OAuthEndpoint.read(file: path)
        case .remote(let remote):
            let response = try HTTPRequest(remote: remote, tls: settings.tls, timeoutMs: Self.timeoutMs)
                .send()
            guard response.status == 200 else { throw response.failure() }
            document = response.body
        }
        do {
            return try JSONWebKeySet(parsing: document)
        } catch {
            throw OAuthError(error.description)
        }
    }
}

package import Logging
import Principals

/// The part of the SASL configuration that does I/O: key sets and access tokens, and the threads that refresh
/// them. Reading the settings starts nothing, so commands such as `format` need no identity provider.
package struct SASLServices: Sendable {
    var keySets: [KeySetSource] = []
    var tokens: [OAuthTokenSource] = []
    var warnings: [(message: String, key: String, value: String)] = []

    package init() {}

    /// Blocks until every key set and token is loaded.
    package func start(_ logger: Logger) throws(SettingsProblems) {
        for warning in warnings {
            logger.warning("\(warning.message)", metadata: [warning.key: "\(warning.value)"])
        }
        for source in keySets {
            let url = source.settings.endpoint.description
            do throws(OAuthError) {
                try source.start { ids in
                    guard source.keys.current.count > 0 else {
                        return logger.error(
                            "The OAuth key set has no usable key; every token is refused.",
                            metadata: ["url": "\(url)"])
                    }
                    logger.info(
                        "Loaded the OAuth key set.",
                        metadata: ["url": "\(url)", "keys": "\(ids.joined(separator: ","))"])
                } onFailure: { error in
                    logger.warning(
                        "Could not refresh the OAuth key set; the previous keys stay in use.",
                        metadata: ["url": "\(url)", "reason": "\(error)"])
                }
            } catch {
                throw abort(
                    "sasl.oauthbearer.jwks.endpoint.url", "cannot load the key set from \(url): \(error)")
            }
        }
        for source in tokens {
            let url = source.settings.endpoint.description
            do throws(OAuthError) {
                try source.start { error in
                    logger.warning(
                        "Could not refresh the OAuth token; the previous token stays in use.",
                        metadata: ["url": "\(url)", "reason": "\(error)"])
                }
            } catch {
                throw abort("sasl.oauthbearer.token.endpoint.url", "cannot get a token from \(url): \(error)")
            }
        }
    }

    package func stop() {
        for source in keySets { source.stop() }
        for source in tokens { source.stop() }
    }

    private func abort(_ property: String, _ message: String) -> SettingsProblems {
        stop()
        return SettingsProblems(place: property, message: message)
    }
}

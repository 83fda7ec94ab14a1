import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import ConfigSources
import Coordinators
import TLS

/// The source cluster. It never gets the target's credentials, so profiles and the environment do not apply.
struct SourceOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("Comma-separated bootstrap brokers of the source cluster.", valueName: "host:port")
    )
    var from: String?

    @Option(
        help: ArgumentHelp(
            "Client properties for the source cluster, for TLS and credentials.", valueName: "file"),
        completion: .file())
    var fromConfig: String?

    var isGiven: Bool { from != nil || fromConfig != nil }

    func validate() throws {
        if let from, Endpoint.list(from) == nil {
            throw ValidationError("'\(from)' is not host:port or a comma-separated list of them.")
        }
    }

    func connection(clientID: String, timeoutMs: Int64) throws -> (Cluster.Settings, TLSContext?)? {
        guard isGiven else { return nil }
        var config = ClientConfig()
        do throws(SettingsProblem) {
            if let fromConfig { config = try ClientConfig.read(fromConfig) }
        } catch {
            throw Failure.failed("\(error)")
        }
        guard let servers = (from ?? config.bootstrap).flatMap({ Endpoint.list($0) }) else {
            throw Failure.failed("--from-config has no bootstrap.servers; add --from HOST:PORT")
        }
        var settings = Cluster.Settings(bootstrap: servers)
        (settings.clientID, settings.sasl) = (config.clientID ?? clientID, try config.login())
        (settings.requestTimeoutMs, settings.connectTimeoutMs) = (timeoutMs, min(10_000, timeoutMs))
        prefetchAddresses(of: servers)
        return (settings, config.kafkaTLS)
    }
}

/// Selects names by regular expressions that match whole names. A plain name with dots matches only itself.
struct NameFilter {
    private let included: [NamePattern]
    private let excluded: [NamePattern]
    /// The included patterns that match only themselves.
    let plainNames: [String]

    /// - Parameter included: none selects every name.
    init(included: [String], excluded: [String]) throws {
        func isPlain(_ text: String) -> Bool {
            text.allSatisfy { $0.isLetter || $0.isNumber || "._-".contains($0) }
        }
        func compile(_ text: String) throws -> NamePattern {
            do { return try NamePattern(isPlain(text) ? text.replacing(".", with: "[.]") : text) } catch {
                throw ValidationError("'\(text)' is not a regular expression: \(error.message)")
            }
        }
        (self.included, self.excluded) = (try included.map(compile), try excluded.map(compile))
        plainNames = included.filter(isPlain)
    }

    /// Whether it selects more than `plainNames`.
    var isOpenEnded: Bool { included.isEmpty || plainNames.count < included.count }

    /// Whether it selects every name that it does not exclude.
    var includesAll: Bool { included.isEmpty }

    func selects(_ name: String) -> Bool {
        (included.isEmpty || included.contains { $0.matches(name) })
            && !excludes(name)
    }

    func excludes(_ name: String) -> Bool { excluded.contains { $0.matches(name) } }

    /// The patterns that select none of these names.
    func unmatched(by names: [String]) -> [String] {
        included.filter { !names.contains(where: $0.matches) }.map { $0.text.replacing("[.]", with: ".") }
    }
}

struct MirrorGroupOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Copy the offsets of these groups. May be repeated. (default: all)", valueName: "regex"))
    var group: [String] = []

    @Option(help: ArgumentHelp("Skip these groups. May be repeated.", valueName: "regex"))
    var excludeGroup: [String] = []

    @Flag(help: "Do not copy group offsets.")
    var noGroups: Bool = false

    func validate() throws { _ = try filter() }

    func filter() throws -> NameFilter? {
        noGroups ? nil : try NameFilter(included: group, excluded: excludeGroup)
    }
}

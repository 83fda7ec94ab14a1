package import ArgumentParser
import ConfigSources
import Synchronization

/// Where a command's connection settings come from: a client properties file or a profile.
package struct CommandConfigOption: ParsableArguments {
    package init() {}

    @Option(
        help: ArgumentHelp(
            "Java or librdkafka client properties, for TLS and credentials. (default: $NEEDLETAIL_COMMAND_CONFIG)",
            valueName: "file"), completion: .file())
    package var commandConfig: String?
    @Option(
        help: ArgumentHelp(
            "Connect with this profile. (default: $NEEDLETAIL_PROFILE, or the current profile)",
            valueName: "name"),
        completion: .custom { _, _, _ in (try? ProfileStore().names()) ?? [] })
    package var profile: String?

    @Option(
        name: .customShort("X"),
        help: ArgumentHelp(
            "Set a client property, over the file or profile. May be repeated.", valueName: "name=value"))
    package var overrides: [String] = []
    private var hasAddress: Bool = false

    /// By path. A command may open several sessions, and the file may be a pipe that can be read only once.
    private static let loaded: Mutex<[[String?]: ClientConfig]> = Mutex([:])

    package func validate() throws {
        // The argument is not quoted, because it may be a password.
        if overrides.contains(where: { NameAndValue(argument: $0) == nil }) {
            throw ValidationError("-X takes name=value.")
        }
        if commandConfig != nil, profile != nil {
            throw ValidationError("--profile and --command-config cannot be used together.")
        }
    }

    var overridesBootstrap: Bool {
        overrides.contains { $0.hasPrefix("bootstrap.servers=") || $0.hasPrefix("metadata.broker.list=") }
    }

    /// - Parameter address: the server that the command line names. It turns the default profile off, so that a
    ///   profile's credentials reach another server only with `--profile`.
    package func with(address: String?) -> CommandConfigOption {
        var copy = self
        copy.hasAddress = address != nil
        return copy
    }

    /// - Throws: `ExitCode` after the problem was printed.
    func selectedProfile() throws -> ProfileSelection? {
        if let profile { return ProfileSelection(name: profile, origin: .option) }
        return hasAddress || overridesBootstrap || commandConfig != nil
            ? nil : try ProfileSelection.fromEnvironment()
    }

    /// The profile that the user may believe to be in effect, although a file or a variable overrides it.
    func overriddenProfile() throws -> ProfileSelection? {
        if hasAddress || overridesBootstrap { return nil }
        return try selectedProfile() == nil ? try? ProfileSelection.preferred() : nil
    }

    /// - Throws: `ExitCode` after the problem was printed.
    package func load() throws -> ClientConfig {
        let selected = try selectedProfile()
        let path = try selected?.path() ?? commandConfig ?? environmentValue("NEEDLETAIL_COMMAND_CONFIG")
        if path == nil, overrides.isEmpty { return ClientConfig() }
        let key = [path] + overrides
        if let config = Self.loaded.withLock({ $0[key] }) { return config }
        if selected != nil, let path { ProfileStore.warnUnlessPrivate(path) }
        do throws(SettingsProblem) {
            let config = try ClientConfig.read(path, overrides: overrides.compactMap(NameAndValue.init))
            config.warnOfIgnoredOverrides()
            Self.loaded.withLock { $0[key] = config }
            return config
        } catch {
            let isFromVariable = path != nil && commandConfig == nil && selected == nil
            throw Failure.failed("\(error)\(isFromVariable ? " (from NEEDLETAIL_COMMAND_CONFIG)" : "")")
        }
    }

    /// The selected profile's address for a port, or nil without a profile.
    /// - Throws: `ExitCode` if the profile has none, because a default address would be another cluster's.
    package func profileAddress(_ port: ProfilePort) throws -> String? {
        guard let selected = try selectedProfile() else { return nil }
        let client = try load()
        guard let address = port == .kafka ? client.bootstrap : client.properties?[port.property] else {
            throw Failure.failed(
                "\(selected) has no \(port.property); add it to \(try selected.path()), "
                    + "or pass \(port.option) with --profile \(selected.name)")
        }
        guard port.accepts(address) else {
            throw Failure.failed("\(try selected.path()): \(port.property): '\(address)' is not host:port")
        }
        return address
    }
}

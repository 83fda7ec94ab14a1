import Client

/// The profile that a command uses, and what selected it.
package struct ProfileSelection: CustomStringConvertible {
    package enum Origin { case option, variable, current }

    package let name: String
    package let origin: Origin

    package init(name: String, origin: Origin) {
        self.name = name
        self.origin = origin
    }

    package static let variable: String = "NEEDLETAIL_PROFILE"

    /// Read once, so that `profile use` in another terminal cannot redirect a running command.
    private static let currentName: Result<String?, any Error> = Result { try ProfileStore().current() }

    /// A variable that is set and names a cluster without a profile.
    package static var competingVariable: String? {
        ["NEEDLETAIL_BOOTSTRAP", "NEEDLETAIL_COMMAND_CONFIG"].first { environmentValue($0) != nil }
    }

    /// The profile of `$NEEDLETAIL_PROFILE`, or else the current one, whatever overrides it.
    package static func preferred() throws -> ProfileSelection? {
        if let name = environmentValue(variable) { return ProfileSelection(name: name, origin: .variable) }
        return try currentName.get().map { ProfileSelection(name: $0, origin: .current) }
    }

    /// The profile for a command line that names no cluster.
    package static func fromEnvironment() throws -> ProfileSelection? {
        guard let competitor = competingVariable else { return try preferred() }
        guard environmentValue(variable) != nil else { return nil }
        throw Failure.failed("both \(variable) and \(competitor) are set; unset one, or pass --profile")
    }

    package var description: String {
        switch origin {
        case .option: "profile \(name)"
        case .variable: "profile \(name) (from \(Self.variable))"
        case .current: "the current profile \(name)"
        }
    }

    /// - Throws: `ExitCode` if the profile does not exist.
    package func path() throws -> String {
        let store = ProfileStore()
        guard try store.contains(name) else {
            let remedy = origin == .current ? "use' to select another" : "list' to list the profiles"
            throw Failure.failed("\(self) does not exist; run 'needletail profile \(remedy)")
        }
        return try store.path(of: name)
    }
}

/// The ports that a profile can have an address for.
package enum ProfilePort: CaseIterable {
    case kafka, zookeeper, http

    package var property: String {
        switch self {
        case .kafka: "bootstrap.servers"
        case .zookeeper: "zookeeper.connect"
        case .http: "needletail.http"
        }
    }

    package var option: String {
        switch self {
        case .kafka: "--bootstrap"
        case .zookeeper: "--zookeeper"
        case .http: "--http"
        }
    }

    package func accepts(_ address: String) -> Bool {
        switch self {
        case .kafka: return Endpoint.list(address) != nil
        case .zookeeper: return ZooKeeperAddress(address) != nil
        case .http:
            let scheme = ["http://", "https://"].first(where: address.hasPrefix) ?? ""
            return HostAndPort(argument: String(address.dropFirst(scheme.count).prefix { $0 != "/" })) != nil
        }
    }
}

import Configuration
import Glibc
import Vocabulary

/// Replaces `${NAME:PATH:KEY}` in a configuration file with values from other files or the environment, so that the
/// file need not hold secrets (KIP-421). Kafka leaves an unknown variable in place, where it could become a password;
/// here it is a problem.
package struct ConfigProviders {
    private enum Kind: String, CaseIterable {
        case file = "FileConfigProvider"
        case directory = "DirectoryConfigProvider"
        case environment = "EnvVarConfigProvider"
    }

    package struct Failure: Error { package let message: String }

    private static let prefix: String = "config.providers."
    private static let package: String = "org.apache.kafka.common.config.provider."
    /// A provider with one of these names needs no class.
    private static let conventional: [String: Kind] = [
        "env": .environment, "file": .file, "dir": .directory, "directory": .directory,
    ]

    private let property: (String) -> String?
    private let isKnown: (String) -> Bool
    private let names: [String]

    /// - Parameter property: looks up `config.providers` and the providers' settings.
    package init(isKnown: @escaping (String) -> Bool, property: @escaping (String) -> String?) {
        self.isKnown = isKnown
        self.property = property
        names = ConfigDefinition.list(property("config.providers") ?? "")
    }

    /// Replaces the variables, and removes the settings of the providers.
    package static func resolve(_ properties: inout Properties, isKnown: @escaping (String) -> Bool) {
        let providers = ConfigProviders(isKnown: isKnown) { [properties] in properties[$0] }
        for property in properties.properties {
            if providers.names.contains(where: { providers.settings(of: $0).contains(property.name) }) {
                properties.remove(property.name)
                continue
            }
            if let name = providers.unknownProvider(in: property.value), conventional[name] != nil {
                properties.warn(
                    property.place,
                    "${\(name):...} is taken literally; add \(name) to config.providers to have it replaced")
            }
            do {
                properties.set(property.name, try providers.substitute(property.value), place: property.place)
            } catch {
                properties.refuse(property.place, "\(property.name): \(error.message)")
            }
        }
    }

    /// A provider that `value` seems to refer to, but `config.providers` does not list.
    package func unknownProvider(in value: String) -> String? {
        value.matches(of: /\$\{(\w+):[^}]*\}/).map { String($0.1) }.first { !names.contains($0) }
    }

    private func settings(of name: String) -> [String] {
        ["class", "param.allowed.paths", "param.allowlist.pattern"].map { "\(Self.prefix)\(name).\($0)" }
    }

    package func substitute(_ value: String) throws(Failure) -> String {
        var (result, rest) = ("", value[...])
        while let start = rest.firstRange(of: "${"), let end = rest[start.upperBound...].firstIndex(of: "}") {
            let parts = String(rest[start.upperBound..<end]).exact
                .split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            result += rest[..<start.lowerBound]
            if parts.count >= 2, names.contains(parts[0]) {
                result += try lookUp(
                    parts[0], path: parts.count == 3 ? parts[1] : "", key: parts[parts.count - 1])
            } else {
                result += rest[start.lowerBound...end]
            }
            rest = rest[rest.index(after: end)...]
        }
        return result + rest
    }

    private func lookUp(_ name: String, path: String, key: String) throws(Failure) -> String {
        let prefix = Self.prefix + name
        let className = property(prefix + ".class")
        guard
            let kind = className == nil
                ? Self.conventional[name]
                : Kind.allCases.first(where: { Self.package + $0.rawValue == className })
        else {
            let known = Kind.allCases.map(\.rawValue).joined(separator: ", ")
            throw Failure(
                message: "set \(prefix).class to one of \(known), in the package \(Self.package.dropLast())")
        }
        if kind == .environment {
            if let pattern = property(prefix + ".param.allowlist.pattern"),
                (try? Regex(pattern).wholeMatch(in: key)) == nil
            {
                throw Failure(message: "\(key) does not match \(prefix).param.allowlist.pattern")
            }
            guard let value = getenv(key) else {
                throw Failure(message: "the environment variable \(key) is not set")
            }
            return String(cString: value)
        }
        if path.isEmpty { throw Failure(message: "expected ${\(name):PATH:KEY}") }
        let file = kind == .file ? path : "\(path)/\(key)"
        if let allowed = property(prefix + ".param.allowed.paths").map(ConfigDefinition.list),
            !allowed.contains(where: { Self.isPath(file, within: $0) })
        {
            throw Failure(message: "\(file) is not in \(prefix).param.allowed.paths")
        }
        let bytes: [UInt8]
        do { bytes = try OAuthEndpoint.read(file: file) } catch {
            throw Failure(message: "\(error)")
        }
        if kind == .directory { return String(decoding: bytes, as: UTF8.self) }
        guard let value = Properties(bytes: bytes, source: file, isKnown: isKnown)[key] else {
            throw Failure(message: "\(file) has no property '\(key)'")
        }
        return value
    }

    private static func isPath(_ path: String, within directory: String) -> Bool {
        let components = path.exact.split(separator: "/")
        return !components.contains("..") && components.starts(with: directory.exact.split(separator: "/"))
    }
}

import Glibc
import Metadata
import Vocabulary

/// Replaces `${NAME:PATH:KEY}` in a configuration file with values from other files or the environment, so that the
/// file need not hold secrets (KIP-421). Kafka leaves an unknown variable in place, where it could become a password;
/// here it is a problem.
struct ConfigProviders {
    private enum Kind: String, CaseIterable {
        case file = "FileConfigProvider"
        case directory = "DirectoryConfigProvider"
        case environment = "EnvVarConfigProvider"
    }

    private struct Failure: Error { let message: String }

    private static let prefix: String = "config.providers."
    private static let package: String = "org.apache.kafka.common.config.provider."

    private let properties: Properties
    private let names: [String]

    /// The properties with their variables replaced, and without the settings of the providers.
    static func resolve(_ properties: Properties) -> Properties {
        let names = ConfigDefinition.list(properties["config.providers"] ?? "")
        let providers = ConfigProviders(properties: properties, names: names)
        return properties.rewritten { property, problems in
            if names.contains(where: { providers.settings(of: $0).contains(property.name) }) { return nil }
            do throws(Failure) { return try providers.substitute(property.value) } catch {
                problems.append(
                    SettingsProblem(place: property.place, message: "\(property.name): \(error.message)"))
                return property.value
            }
        }
    }

    private func settings(of name: String) -> [String] {
        ["class", "param.allowed.paths", "param.allowlist.pattern"].map { "\(Self.prefix)\(name).\($0)" }
    }

    private func substitute(_ value: String) throws(Failure) -> String {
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
        guard
            let kind = Kind.allCases.first(where: {
                Self.package + $0.rawValue == properties[prefix + ".class"]
            })
        else {
            let known = Kind.allCases.map(\.rawValue).joined(separator: ", ")
            throw Failure(
                message: "set \(prefix).class to one of \(known), in the package \(Self.package.dropLast())")
        }
        if kind == .environment {
            if let pattern = properties[prefix + ".param.allowlist.pattern"],
                (try? Regex(pattern).wholeMatch(in: key)) == nil
            {
                throw Failure(message: "\(key) does not match \(prefix).param.allowlist.pattern")
            }
            guard let value = getenv(key) else {
                throw Failure(message: "the environment variable \(key) is not set")
            }
            return String(cString: value)
        }
        let file = kind == .file ? path : "\(path)/\(key)"
        if let allowed = properties[prefix + ".param.allowed.paths"].map(ConfigDefinition.list),
            !allowed.contains(where: { Self.isPath(file, within: $0) })
        {
            throw Failure(message: "\(file) is not in \(prefix).param.allowed.paths")
        }
        let text: String
        do { text = String(decoding: try OAuthEndpoint.read(file: file), as: UTF8.self) } catch {
            throw Failure(message: "\(error)")
        }
        if kind == .directory { return text }
        // As in Java, the last of several values wins.
        guard let value = Properties.lastValue(of: key, in: text) else {
            throw Failure(message: "\(file) has no property '\(key)'")
        }
        return value
    }

    private static func isPath(_ path: String, within directory: String) -> Bool {
        let components = path.exact.split(separator: "/")
        return !components.contains("..") && components.starts(with: directory.exact.split(separator: "/"))
    }
}

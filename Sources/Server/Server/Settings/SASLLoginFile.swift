import Authentication
import Glibc

/// The static JAAS file that `-Djava.security.auth.login.config` names in `KAFKA_OPTS`.
struct SASLLoginFile {
    static let property: String = "java.security.auth.login.config"

    static var javaOptionsOfProcess: String { getenv("KAFKA_OPTS").map { String(cString: $0) } ?? "" }

    private let systemProperties: [String: String]
    private let sections: [String: [JAASEntry]]

    /// Without the option, the file has no sections.
    init(javaOptions: String) throws(SecurityConfigurationError) {
        var properties: [String: String] = [:]
        for option in javaOptions.split(whereSeparator: \.isWhitespace) where option.hasPrefix("-D") {
            let name = option.dropFirst(2).prefix { $0 != "=" }
            properties[String(name)] = String(option[name.endIndex...].dropFirst())
        }
        systemProperties = properties
        // Java also accepts a second equals sign, and a URL.
        guard let path = properties[Self.property]?.trimmingPrefix("=").trimmingPrefix("file:") else {
            sections = [:]
            return
        }
        do {
            let bytes = try OAuthEndpoint.read(file: String(path))
            sections = try JAASEntry.sections(parsing: String(decoding: bytes, as: UTF8.self))
        } catch {
            throw SecurityConfigurationError("the JAAS file that KAFKA_OPTS names cannot be used: \(error)")
        }
    }

    /// The entries of a section, with `${name}` replaced by the system property of that name, as Java does.
    func section(_ name: String) throws(SecurityConfigurationError) -> [JAASEntry]? {
        guard var entries = sections[name] else { return nil }
        for index in entries.indices {
            for (position, option) in entries[index].optionList.enumerated() {
                guard let value = expanded(option.value) else {
                    throw SecurityConfigurationError(
                        "the option \(option.name) in section \(name) refers to a system property that "
                            + "KAFKA_OPTS does not set")
                }
                entries[index].optionList[position].value = value
            }
        }
        return entries
    }

    private func expanded(_ value: String) -> String? {
        var result = ""
        var rest = value[...]
        while let start = rest.firstRange(of: "${"), let end = rest[start.upperBound...].firstIndex(of: "}") {
            guard let replacement = systemProperties[String(rest[start.upperBound..<end])] else { return nil }
            result += String(rest[..<start.lowerBound]) + replacement
            rest = rest[end...].dropFirst()
        }
        return result + rest
    }
}

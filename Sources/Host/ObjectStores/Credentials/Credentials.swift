import Glibc
import JSONValues
import Ports

struct Credentials: Equatable, Sendable {
    let keyID: String
    let secret: String
    var token: String?
    /// Seconds since the epoch.
    var expiry: Int?
}

extension Credentials {
    /// Reads the fields that STS and the metadata services return.
    init(field: (String) -> String?) throws(ObjectError) {
        guard let keyID = field("AccessKeyId"), let secret = field("SecretAccessKey") else {
            throw ObjectError(.refused, "the response holds no credentials")
        }
        self.init(
            keyID: keyID, secret: secret, token: field("SessionToken") ?? field("Token"),
            expiry: field("Expiration").flatMap(Self.seconds))
    }

    init(json: [UInt8]) throws(ObjectError) {
        let root = JSON(parsing: json)
        try self.init { root?[$0]?.string }
    }

    /// Parses an RFC 3339 time.
    static func seconds(_ text: String) -> Int? {
        let parts = text.prefix(19).split { !$0.isNumber }.compactMap { Int32($0) }
        guard parts.count == 6 else { return nil }
        var fields = tm()
        (fields.tm_year, fields.tm_mon, fields.tm_mday) = (parts[0] - 1900, parts[1] - 1, parts[2])
        (fields.tm_hour, fields.tm_min, fields.tm_sec) = (parts[3], parts[4], parts[5])
        let zone = Int(Int16(text.dropFirst(19).drop { $0 != "+" && $0 != "-" }.filter { $0 != ":" }) ?? 0)
        return timegm(&fields) - zone / 100 * 3600 - zone % 100 * 60
    }
}

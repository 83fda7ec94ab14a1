package import Authentication
import BrokerRuntime
import Configuration
import Cryptography
import Glibc
package import Metadata
import MetadataLog
import Vocabulary

/// The argument of `format --add-scram`, in the syntax of `kafka-storage.sh`:
/// `SCRAM-SHA-256=[name=alice,password=secret]`, optionally with `iterations` and a Base64 `salt`, or with a Base64
/// `saltedpassword` and its `salt` instead of the password.
package enum ScramArgument {
    /// Never quotes the argument, because any part of a malformed one may be a password.
    package struct Problem: Error, Equatable, CustomStringConvertible {
        package let description: String

        fileprivate init(_ description: String) { self.description = description }
    }

    private static let keys: [String] = ["name", "password", "salt", "saltedpassword", "iterations"]

    /// With a random salt and the default iteration count.
    package static func credential(user: String, mechanism: ScramMechanism, password: String)
        -> ScramUserCredential
    {
        let salt = Entropy.system.bytes(ScramMechanism.saltLength)
        let iterations = ScramMechanism.defaultIterations
        return stored(
            user, mechanism,
            ScramCredential(mechanism, password: password, salt: salt, iterations: iterations))
    }

    package static func parse(_ argument: String) throws(Problem) -> ScramUserCredential {
        let parts = ConfigDefinition.trimmed(argument).exact.split(
            separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, parts[1].exact.hasPrefix("["), parts[1].exact.hasSuffix("]") else {
            throw Problem("expected the form SCRAM-SHA-256=[name=alice,password=secret]")
        }
        guard let mechanism = ScramMechanism(name: parts[0]) else {
            throw Problem("the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
        }
        let fields = try fields(in: unwrapped(parts[1]))
        guard let user = fields["name"] else { throw Problem("'name' is missing") }
        let range = ScramMechanism.iterationRange
        guard let iterations = Int32(fields["iterations"] ?? "\(ScramMechanism.defaultIterations)"),
            range.contains(iterations)
        else {
            throw Problem("'iterations' must be a number from \(range.lowerBound) to \(range.upperBound)")
        }
        let givenSalt = try bytes(of: "salt", in: fields)
        let salt = givenSalt ?? Entropy.system.bytes(ScramMechanism.saltLength)

        let saltedPassword: [UInt8]
        if let password = fields["password"] {
            if password.isEmpty { throw Problem("'password' is empty") }
            saltedPassword = mechanism.saltedPassword(password, salt: salt, iterations: iterations)
        } else if let given = try bytes(of: "saltedpassword", in: fields) {
            guard givenSalt != nil else {
                throw Problem("'saltedpassword' needs the 'salt' that it was made with")
            }
            guard given.count == mechanism.keyLength else {
                throw Problem("'saltedpassword' must have \(mechanism.keyLength) bytes for \(mechanism.name)")
            }
            saltedPassword = given
        } else {
            throw Problem("'password' or 'saltedpassword' is missing")
        }
        let entry = stored(
            user, mechanism,
            ScramCredential(mechanism, salt: salt, saltedPassword: saltedPassword, iterations: iterations))
        do throws(MetadataError) {
            try ScramChange(user: user, mechanism: entry.mechanism, credential: entry.credential).validate()
        } catch {
            throw Problem(error.message)
        }
        return entry
    }

    /// Unlike Kafka, accepts a comma inside a quoted value.
    private static func fields(in text: String) throws(Problem) -> [String: String] {
        var fields: [String: String] = [:]
        var pieces = text.exact.split(separator: ",", omittingEmptySubsequences: false)[...]
        while let piece = pieces.popFirst() {
            if piece.isEmpty { continue }
            let pair = piece.exact.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard pair.count == 2, keys.contains(pair[0]) else {
                throw Problem(
                    "each field must be one of \(keys.joined(separator: ", ")), followed by '=' and its value. "
                        + "Put a value that contains a comma in double quotes")
            }
            var value = pair[1]
            if value.exact.hasPrefix("\""), !isQuoted(value),
                let end = pieces.firstIndex(where: { $0.exact.hasSuffix("\"") })
            {
                value = ([value] + pieces[...end]).joined(separator: ",")
                pieces = pieces[(end + 1)...]
            }
            guard fields.updateValue(isQuoted(value) ? unwrapped(value) : value, forKey: pair[0]) == nil
            else {
                throw Problem("'\(pair[0])' is given twice")
            }
        }
        return fields
    }

    private static func isQuoted(_ text: String) -> Bool {
        text.utf8.count >= 2 && text.exact.hasPrefix("\"") && text.exact.hasSuffix("\"")
    }

    /// Without the first and the last byte.
    private static func unwrapped(_ text: String) -> String {
        String(decoding: text.utf8.dropFirst().dropLast(), as: UTF8.self)
    }

    private static func bytes(of key: String, in fields: [String: String]) throws(Problem) -> [UInt8]? {
        guard let text = fields[key] else { return nil }
        guard let bytes = Base64.decode(text) else { throw Problem("'\(key)' is not valid Base64") }
        return bytes
    }

    private static func stored(_ user: String, _ mechanism: ScramMechanism, _ keys: ScramCredential)
        -> ScramUserCredential
    {
        ScramUserCredential(
            user: user, mechanism: mechanism.rawValue,
            credential: StoredScramCredential(
                salt: keys.salt, storedKey: keys.storedKey, serverKey: keys.serverKey,
                iterations: keys.iterations))
    }
}

extension BootstrapUsers {
    /// Creates the file with mode 0600, or only removes that of an earlier, unfinished `format` if there are no users.
    /// The caller syncs the directory.
    ///
    /// - Returns: 0, or the errno of the failure.
    func write(toLogDirectory directory: String) -> Int32 {
        let path = directory + "/" + Self.path
        guard unlink(path) == 0 || errno == ENOENT else { return errno }
        if users.isEmpty { return 0 }
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return errno }
        defer { close(descriptor) }
        var rest = BootstrapUsersFile.encode(self)[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count < 0, errno != EINTR { return errno }
            rest = rest.dropFirst(max(0, count))
        }
        return fsync(descriptor) == 0 ? 0 : errno
    }
}

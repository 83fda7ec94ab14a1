package import BrokerRuntime
import CommitLog
import Metadata
package import Ports
import Records
import Vocabulary

/// The stored form of `BootstrapUsers`: a version, the fields, and a checksum of both.
package enum BootstrapUsersFile {
    package static func encode(_ bootstrap: BootstrapUsers) -> [UInt8] {
        var out = FieldWriter()
        out.putVersion()
        out.put(bootstrap.isInitialVoter)
        out.put(bootstrap.users) { $0.put(data: MetadataRecord.scramCredentialSet($1).encode()) }
        let checksum = out.bytes.withUnsafeBytes { crc32c($0) }
        out.put(checksum)
        return out.bytes
    }

    @_optimize(none)
    static func decode(_ bytes: [UInt8]) throws(FieldError) -> BootstrapUsers {
        let covered = bytes.dropLast(4)
        var trailer = FieldReader(bytes.suffix(4))
        guard try trailer.integer(UInt32.self) == covered.withUnsafeBytes({ crc32c($0) }) else {
            throw .malformed(at: covered.count, "checksum mismatch")
        }
        var input = FieldReader(slice: covered)
        try input.version()
        let isInitialVoter = try input.boolean()
        let users = try input.array { input throws(FieldError) -> ScramUserCredential in
            guard case .scramCredentialSet(let user) = try MetadataRecord.stored(&input) else {
                throw input.malformed("expected a SCRAM credential")
            }
            return user
        }
        try input.end()
        return BootstrapUsers(users: users, isInitialVoter: isInitialVoter)
    }

    @_optimize(none)
    package static func read(from disk: any Disk) throws(StartError) -> BootstrapUsers? {
        guard disk.exists(BootstrapUsers.path) else { return nil }
        do {
            return try disk.readWhole(BootstrapUsers.path).map(decode)
        } catch {
            throw StartError(
                "\(disk.name)/\(BootstrapUsers.path), which holds the users of 'format --add-scram', cannot be "
                    + "read: \(error). Check that the broker's user owns it. If it is corrupt, delete it when the "
                    + "cluster already has these users, or else empty the log directories and format them again."
            )
        }
    }
}

extension StartupSecurity {
    @_optimize(none)
    package func begin(_ found: QuorumFound, bootstrap: BootstrapUsers?) {
        let snapshot = found.state?.image ?? ClusterImage()
        var records: [MetadataRecord] = []
        var lastOffset = snapshot.lastOffset
        for logged in found.entries {
            guard case .transaction(let transaction) = logged.entry, !transaction.metadata.isEmpty else {
                continue
            }
            records += transaction.metadata
            lastOffset = logged.offset
        }
        begin(snapshot: snapshot, records: records, lastOffset: lastOffset, bootstrap: bootstrap)
    }
}

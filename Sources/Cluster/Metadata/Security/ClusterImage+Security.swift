extension ClusterImage {
    /// - Parameter mechanism: Kafka's code, 1 for SCRAM-SHA-256 or 2 for SCRAM-SHA-512.
    package func scramCredential(user: String, mechanism: Int8) -> StoredScramCredential? {
        credentials.scram(user: user).first { $0.mechanism == mechanism }?.credential
    }

    /// An expired token stays until the controller removes it, so check `expiresAtMs`.
    package func delegationToken(id: String) -> DelegationToken? { credentials.token(id: id) }

    /// The records that add the users of `format --add-scram`. There are none once the cluster has had any SCRAM
    /// user, so that a deleted user or an old password never returns.
    package func bootstrapRecords(for users: [ScramUserCredential]) -> [MetadataRecord] {
        credentials.isBootstrapOver ? [] : users.map { .scramCredentialSet($0) }
    }

    /// This image with those of the records applied that change ACLs, SCRAM users or the enrolled nodes.
    package func applyingAccessChanges(in records: [MetadataRecord]) -> ClusterImage {
        var image = self
        for record in records {
            switch record {
            case .aclCreated, .aclDeleted, .scramCredentialSet, .scramCredentialDeleted: image.apply(record)
            case .nodes(.enrollment): image.apply(record)
            // An image without brokers counts as one whose ACLs are not loaded yet.
            case .brokerRegistered: image.apply(record)
            default: continue
            }
        }
        return image
    }

    var securitySnapshotRecords: [MetadataRecord] {
        var records: [MetadataRecord] = acls.all.map { .aclCreated($0) }
        for (entity, values) in clientQuotas.all {
            for key in QuotaKey.allCases {
                if let value = values[key] { records.append(.clientQuotaSet(entity, key, value: value)) }
            }
        }
        if credentials.isBootstrapOver { records.append(.scramBootstrapEnded) }
        records += credentials.allScram.map { .scramCredentialSet($0) }
        return records + credentials.allTokens.map { .delegationTokenSet($0) }
    }
}

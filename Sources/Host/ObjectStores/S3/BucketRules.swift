import HTTPClients
import Ports

/// Finds the versioning and lifecycle settings of a bucket that defeat deletions, or delete what is in use.
struct BucketRules {
    let client: S3Client
    let bucket: String
    let root: String
    let deadline: Deadline

    /// A broker needs no permission to read the settings, so a refusal is no error.
    func warnings() -> [String] {
        let lifecycle = read("lifecycle", "LifecycleConfiguration")
        let rules = ((try? lifecycle.get())?.all("Rule") ?? []).filter { $0["Status"]?.text == "Enabled" }
        var warnings: [String] = []
        if rules.contains(where: {
            ($0["Expiration"]?["Days"] ?? $0["Expiration"]?["Date"]) != nil && applies($0, toAll: false)
        }) {
            warnings.append(
                "a lifecycle rule expires current objects under the prefix, which deletes records that are still in use"
            )
        }
        let classes = rules.filter { applies($0, toAll: false) }.flatMap { $0.all("Transition") }.compactMap {
            $0["StorageClass"]?.text
        }
        if let name = classes.first(where: ["GLACIER", "DEEP_ARCHIVE"].contains) {
            warnings.append(
                "a lifecycle rule moves objects under the prefix to \(name), where brokers cannot read them")
        }
        guard (try? read("versioning", "VersioningConfiguration").get())?["Status"]?.text == "Enabled",
            !rules.contains(where: { $0["NoncurrentVersionExpiration"] != nil && applies($0, toAll: true) })
        else { return warnings }
        var finding = "no lifecycle rule expires old versions"
        if case .failure(let error) = lifecycle,
            error.description.firstRange(of: "NoSuchLifecycleConfiguration") == nil
        {
            finding = "its lifecycle rules cannot be read"
        }
        return warnings + [
            "the bucket is versioned, and \(finding). Without a NoncurrentVersionExpiration, deleted records stay and are charged for"
        ]
    }

    /// Needletail's objects have no tags.
    private func applies(_ rule: XMLTree, toAll: Bool) -> Bool {
        let filter = rule["Filter"]?["And"] ?? rule["Filter"] ?? rule
        guard filter["Tag"] == nil,
            !toAll || (filter["ObjectSizeGreaterThan"] ?? filter["ObjectSizeLessThan"]) == nil
        else { return false }
        return root.hasPrefix(filter["Prefix"]?.text ?? "")
    }

    private func read(_ setting: String, _ element: String) -> Result<XMLTree?, ObjectError> {
        Result { () throws(ObjectError) in
            try client.send(
                S3Client.Call(method: "GET", query: [setting: ""], result: element), bucket: bucket, deadline
            ).document
        }
    }
}

import HashTreeCollections
import TreeUpdates

/// The spelling under which each group or client metrics subscription has its configs, before `metadata.version` 3.
///
/// Earlier releases apply a config record to the first equivalent name. Replicas would diverge if this one did not.
struct ConfigSpellings: Equatable, Sendable {
    private struct Key: Hashable {
        let kind: ConfigResource.Kind
        let name: EquivalentName

        init?(_ resource: ConfigResource) {
            guard resource.kind == .group || resource.kind == .clientMetrics,
                let name = EquivalentName(resource.name)
            else { return nil }
            self.kind = resource.kind
            self.name = name
        }
    }

    private var resources = TreeDictionary<Key, ConfigResource>()

    @_optimize(none)
    static func == (a: Self, b: Self) -> Bool {
        a.resources == b.resources
    }

    func resolve(_ resource: ConfigResource) -> ConfigResource {
        resources.isEmpty ? resource : Key(resource).flatMap { resources[$0] } ?? resource
    }

    mutating func insert(_ resource: ConfigResource) {
        if let key = Key(resource), resources[key] == nil { resources.store(resource, for: key) }
    }

    mutating func remove(_ resource: ConfigResource) {
        if let key = Key(resource) { resources.store(nil, for: key) }
    }
}

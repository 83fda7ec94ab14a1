package import Configuration
package import HashTreeCollections
import Vocabulary

/// The configs that are set on one resource.
package typealias ConfigValues = TreeDictionary<String, String>

/// A feature's rules beyond types and ranges. The controller applies them to every change of any resource.
package protocol ConfigRules: Sendable {
    /// - Returns: records to write together with a change of an existing resource.
    static func check(_ proposal: ProposedConfigs) throws(MetadataError) -> [MetadataRecord]
}

/// A change of one resource's configs, which the controller has yet to accept.
package struct ProposedConfigs: SettingSource {
    package let resource: ConfigResource
    package let old: ConfigValues
    package let new: ConfigValues
    /// The names that are set to another value or removed, sorted.
    package let changed: [String]
    /// Before the change. Its image lacks a topic that is being created.
    package let configs: EffectiveConfigs

    package init(_ new: ConfigValues, of resource: ConfigResource, _ configs: EffectiveConfigs) {
        let old = configs.image.config(resource)
        (self.resource, self.old, self.new, self.configs) = (resource, old, new, configs)
        changed = Set(old.keys).union(new.keys).filter { old[$0]?.exact != new[$0]?.exact }.sorted()
    }

    /// The changes without the removals.
    package var assignments: [(name: String, value: String)] {
        changed.compactMap { name in new[name].map { (name, $0) } }
    }

    package var records: [MetadataRecord] {
        changed.map { name in
            new[name].map { .configSet(resource, name: name, value: $0) }
                ?? .configRemoved(resource, name: name)
        }
    }

    package var configsAfterChange: EffectiveConfigs {
        var image = configs.image
        for record in records { image.apply(record) }
        return configs.with(image)
    }

    /// The proposed value, or the one that the resource inherits from the broker.
    package func text(of definition: ConfigDefinition) -> String? {
        new[definition.name] ?? configs.text(of: definition)
    }
}

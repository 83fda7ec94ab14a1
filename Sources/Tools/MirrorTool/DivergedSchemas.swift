import Admin
import Client
import CommandSupport
import Metadata
import MirrorCopy
import Records
import SchemaClient
import SchemaRegistry
import Schemas
import Vocabulary

/// The schemas that a demotion truncates. Records that stay or are replayed may name them, so the source gets them first.
struct DivergedSchemas {
    private let source: MirrorCluster
    private let transfer: SchemaTransfer
    private let versions: [RegistryExport.Version]

    /// Lists and checks them, and changes nothing.
    init(after prefix: CommonPrefix, _ link: MirrorLink) throws {
        let target = MirrorCluster(link: link, side: .target)
        source = MirrorCluster(link: link, side: .source)
        transfer = SchemaTransfer(to: source.retryingConnection, keepsLatest: true)
        let offsets = try target.bounds(of: [prefix.place])[prefix.place] ?? 0..<0
        try target.read(prefix.place, offsets.clamped(to: 0..<prefix.end), transfer.load)
        let common = Set(transfer.source.allVersions.map(\.key))
        try target.read(prefix.place, offsets.clamped(to: prefix.end..<Int64.max), transfer.load)
        versions = transfer.source.allVersions.filter { !common.contains($0.key) }
        for version in versions {
            link.host.write(output: "\(version.name) is to be added to the source's registry")
        }
        try copy(validateOnly: true)
    }

    /// For a registry that is not demoted: the schemas of the truncated records. Nil if the target issues no ids.
    init?(namedIn diverged: [CommonPrefix], _ link: MirrorLink) throws {
        let target = MirrorCluster(link: link, side: .target)
        guard !diverged.isEmpty, try target.metadata().topics[TopicName.schemas] != nil,
            try target.configs(of: [TopicName.schemas]).values.first?[MirrorConfig.source] == nil
        else { return nil }
        let source = MirrorCluster(link: link, side: .source)
        let transfer = SchemaTransfer(to: source.retryingConnection, keepsLatest: true)
        let registry = TopicPartition(topic: TopicName.schemas, partition: 0)
        let bounds = try target.bounds(of: [registry] + diverged.map(\.place))
        try target.read(registry, bounds[registry] ?? 0..<0, transfer.load)
        var versions: [RegistryExport.Version] = []
        for prefix in diverged {
            var tags: Set<SchemaTag> = []
            let offsets = (bounds[prefix.place] ?? 0..<0).clamped(to: prefix.end..<Int64.max)
            try target.read(prefix.place, offsets) {
                tags.formUnion(try $0.schemaMarks().map(\.tag).filter(transfer.source.knows))
            }
            versions += transfer.source.versions(of: prefix.place.topic, tags: tags)
        }
        (self.source, self.transfer, self.versions) = (source, transfer, versions)
        try copy(validateOnly: true)
    }

    func copy(validateOnly: Bool = false) throws {
        do { try source.retrying { try transfer.copy(versions, validateOnly: validateOnly) } } catch let
            failure as SchemaTransfer.Failure
        {
            let reason =
                if case .refused(let reason) = failure { reason } else { "it has no built-in registry" }
            throw MirrorError(
                "the source: \(reason). If no record needs the target's own schemas, pass --no-schemas")
        }
    }
}

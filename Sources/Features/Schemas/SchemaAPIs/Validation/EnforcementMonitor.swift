import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Requests
import SchemaConfiguration
import SchemaRegistry
import Vocabulary

/// Reports the schemas that a validating topic cannot fully enforce, in the log and for `cluster status`.
final class EnforcementMonitor {
    private let loop: LoopEnvironment
    private let shared: SharedSchemas
    private var last: Survey?
    private var isRunning: Bool = false

    init(loop: LoopEnvironment) { (self.loop, shared) = (loop, loop.registry.part()) }

    func check(_ image: ClusterImage) {
        let snapshot = shared.current
        guard !isRunning,
            last?.image.lastOffset != image.lastOffset
                || last?.snapshot.position.offset != snapshot.position.offset
        else { return }
        let survey = Survey(image, snapshot, shared.cache, after: last)
        isRunning = true
        loop.work.run(survey, in: .validation) { [unowned self] in
            for (topic, part) in survey.findings.sorted(by: { $0.key < $1.key })
            where last?.findings[topic] != part {
                loop.turn.log(
                    .warning, "A topic cannot enforce part of a schema, and accepts any value there.",
                    [("topic", topic), ("part", part)])
            }
            shared.metrics.update { $0.unenforced = survey.findings }
            (last, isRunning) = (survey, false)
        }
    }
}

/// Parses at most one schema in each step.
private final class Survey: Work, @unchecked Sendable {
    let image: ClusterImage
    let snapshot: SchemaSnapshot
    /// One for each topic.
    private(set) var findings: [String: String] = [:]
    private let cache: ParseCache
    /// The schemas that have no finding. Holding them keeps their addresses unique.
    private var enforced: (earlier: [ObjectIdentifier: StoredSchema], now: [ObjectIdentifier: StoredSchema])
    private var topics: [SchemaValidation]?
    private var open: (topic: String, schemas: [(name: String, schema: StoredSchema)]) = ("", [])

    init(_ image: ClusterImage, _ snapshot: SchemaSnapshot, _ cache: ParseCache, after earlier: Survey?) {
        (self.image, self.snapshot, self.cache, enforced) = (
            image, snapshot, cache, (earlier?.enforced.now ?? [:], [:])
        )
    }

    func step() -> Bool {
        if topics == nil { topics = SchemaConfig.validations(in: image) }
        while let (name, schema) = open.schemas.popLast() {
            let key = ObjectIdentifier(schema)
            let isKnown = enforced.earlier[key] != nil || enforced.now[key] != nil
            if !isKnown, let part = cache.unenforced(schema, in: snapshot.state).first {
                (findings[open.topic], open.schemas) = (
                    String("\(name): \(part)".unicodeScalars.prefix(1000)), []
                )
            } else {
                enforced.now[key] = schema
            }
            if !isKnown { return true }
        }
        guard let rules = topics?.popLast() else { return false }
        open = (rules.topic, snapshot.state.schemas(enforcedBy: rules))
        return true
    }
}

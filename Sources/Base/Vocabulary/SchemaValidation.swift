/// What a topic demands of its records' schemas. A class, so that topics without it copy only a nil.
package final class SchemaValidation: Equatable, Sendable {
    package enum Level: String, CaseIterable, Sendable { case off, id, payload }

    /// How the subject follows from the topic and the record's type.
    package enum Strategy: String, CaseIterable, Sendable {
        case topic = "TopicNameStrategy"
        case record = "RecordNameStrategy"
        case topicAndRecord = "TopicRecordNameStrategy"
    }

    package typealias Rule = (level: Level, strategy: Strategy)

    package let topic: String
    package let key: Rule
    package let value: Rule
    /// Starts with a dot.
    package let context: String
    /// Otherwise violations are only counted.
    package let rejects: Bool

    package init(topic: String, key: Rule, value: Rule, context: String, rejects: Bool) {
        (self.topic, self.key, self.value, self.context, self.rejects) = (topic, key, value, context, rejects)
    }

    package static func == (a: SchemaValidation, b: SchemaValidation) -> Bool {
        a.key == b.key && a.value == b.value
            && (a.topic, a.context.exact, a.rejects) == (b.topic, b.context.exact, b.rejects)
    }
}

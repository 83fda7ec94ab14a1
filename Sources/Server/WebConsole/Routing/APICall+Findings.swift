import BrokerRuntime
import JSONValues
import Metadata

extension APICall {
    /// Findings that were computed from this broker's metadata may name topics that the caller may not describe.
    func redactingFindings(in json: JSON) -> JSON {
        let redactor = TopicRedactor(image) { allows(Access(.describe, topic: $0)) }
        func redact(_ json: JSON, key: String) -> JSON {
            switch json {
            case .string(let text) where key == "message" || key == "remedy": .string(redactor.text(text))
            case .array(let items): .array(items.map { redact($0, key: key) })
            case .object(let fields): .object(fields.map { ($0, redact($1, key: $0)) })
            default: json
            }
        }
        return redact(json, key: "")
    }
}

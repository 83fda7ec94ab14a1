import HashTreeCollections
import JSONValues
import Vocabulary

/// The lists of contexts, and of the subjects and schemas that the user may describe.
struct Listings {
    private static let schemaBytesMax: Int = 32 << 20

    let call: RegistryCall

    func subjects() -> RegistryOutcome {
        let (deleted, deletedOnly) = (call.flag("deleted"), call.flag("deletedOnly"))
        let found = visible(byDefault: call.context == "." ? ":*:" : "").filter {
            call.state[VersionKey(subject: $0, version: -1)] == nil ? deleted || deletedOnly : !deletedOnly
        }
        return call.page(found) { .string($0.description) }
    }

    func schemas() -> RegistryOutcome {
        let (deleted, count) = (call.flag("deleted"), call.flag("latestOnly") ? 1 : Int.max)
        let found = visible(byDefault: "").flatMap { subject in
            call.state.versions(of: subject, deleted: deleted).suffix(count).map { (subject, $0) }
        }
        var bytes = 0
        let page = call.page(found) { subject, entry in
            if bytes > Self.schemaBytesMax { return .null }
            bytes +=
                200 + entry.schema.text.utf8.count
                + JSON.object(entry.schema.attachments).description.utf8.count
            return call.json(entry, of: subject, text: entry.schema.text)
        }
        if bytes <= Self.schemaBytesMax { return page }
        return RegistryOutcome(
            RegistryError(
                422, "The response would exceed \(Self.schemaBytesMax) bytes. Use offset and limit."))
    }

    func contexts() -> RegistryOutcome {
        let prefix = call.parameter("contextPrefix") ?? ""
        return call.page(call.state.contexts.filter { $0.hasPrefix(prefix) }.sorted()) { .string($0.text) }
    }

    private func visible(byDefault prefix: String) -> [Subject] {
        call.state.subjects(withPrefix: Subject(call.parameter("subjectPrefix") ?? prefix, in: call.context))
            .filter(call.mayDescribe)
    }
}

/// What the registry has acknowledged.
final class SchemaLedger {
    struct Entry {
        let subject: String
        let version: Int64
        let id: Int64
        let text: String
    }

    /// In order of their acknowledgement, without those that a client will delete.
    private(set) var kept: [Entry] = []
    private let world: World
    private var texts: [Int64: String] = [:]
    private var ids: [String: Int64] = [:]
    private var versions: [String: Int64] = [:]
    private var count: Int = 0

    init(world: World) { self.world = world }

    func nextNumber() -> Int {
        count += 1
        return count
    }

    func registered(_ entry: Entry, isKept: Bool) {
        if let other = texts.updateValue(entry.text, forKey: entry.id), other != entry.text {
            world.fail("a schema id is issued once", "\(entry.id) is \(other) and \(entry.text)")
        }
        guard isKept else { return }
        if let other = ids.updateValue(entry.id, forKey: entry.text), other != entry.id {
            world.fail("a schema has one id", "\(entry.text) has \(other) and \(entry.id)")
        }
        if let other = versions.updateValue(entry.id, forKey: "\(entry.subject)/\(entry.version)"),
            other != entry.id
        {
            world.fail("a subject's version is issued once", "\(entry) had the id \(other)")
        }
        kept.append(entry)
    }
}

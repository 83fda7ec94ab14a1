/// Maps the file names of one directory to slots of the `FileTable`. Many partitions have a single open file,
/// which is stored inline.
struct FileNames {
    private var inline: (name: String, slot: Int32)?
    private var others: [String: Int32] = [:]

    var isEmpty: Bool { inline == nil && others.isEmpty }
    var values: [Int32] { Array(others.values) + (inline.map { [$0.slot] } ?? []) }

    subscript(name: String) -> Int32? {
        get {
            if let inline, inline.name == name { return inline.slot }
            return others[name]
        }
        set {
            if inline?.name == name || inline == nil && others[name] == nil {
                inline = newValue.map { (name, $0) }
            } else {
                others[name] = newValue
                if others.isEmpty { others = [:] }
            }
        }
    }

    mutating func updateValue(_ slot: Int32, forKey name: String) -> Int32? {
        defer { self[name] = slot }
        return self[name]
    }
}

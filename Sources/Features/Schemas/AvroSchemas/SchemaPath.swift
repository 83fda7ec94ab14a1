import SchemaModel

/// A JSON pointer into a schema's text. Paths share their prefixes, so keeping one is cheap.
indirect enum SchemaPath {
    case root
    case inside(SchemaPath, String)

    func locate(_ reason: String) -> InvalidSchema { InvalidSchema("At \(pointer): \(reason)") }

    private var pointer: String {
        if case .inside(let parent, let step) = self { "\(parent.pointer)/\(step)" } else { "#" }
    }
}

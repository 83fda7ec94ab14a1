/// Estimates the bytes that values hold on the heap.
enum Footprint {
    /// The headers of an object and of its allocation.
    private static let overhead: Int = 48
    /// The object and the dictionary entries for a type or an extension.
    private static let symbol: Int = 384

    static func of(_ text: String) -> Int { text.utf8.count < 16 ? 0 : overhead + text.utf8.count }

    static func of<Element>(_ array: [Element], each: (Element) -> Int) -> Int {
        array.reduce(array.isEmpty ? 0 : overhead + array.capacity * MemoryLayout<Element>.stride) {
            $0 + each($1)
        }
    }

    static func of(_ file: ProtoFile) -> Int {
        let services = of(file.services) { (service: Service) in
            sum(of(service.name), of(service.options), of(service.methods, each: of))
        }
        let imports = of(file.imports) { of($0.name) }
        return services + imports + of(file.options) + of(file.members)
    }

    static func of(_ options: [Option]) -> Int {
        of(options) { option in
            let path = of(option.path) { of($0.name) }
            return path + of(option.value)
        }
    }

    private static func of(_ value: Option.Value) -> Int {
        switch value {
        case .string(let bytes): overhead + bytes.capacity
        case .word(let word): of(word)
        case .list(let items): of(items, each: of)
        case .message(let entries):
            of(entries) { (entry: Option.Entry) in sum(of(entry.key), of(entry.value)) }
        }
    }

    private static func of(_ members: Members) -> Int {
        sum(
            of(members.messages, each: of), of(members.enums, each: of), of(members.extensions, each: of),
            2 * symbol * members.extensions.count)
    }

    private static func of(_ message: MessageType) -> Int {
        let oneofs = of(message.oneofs) { (oneof: MessageType.Oneof) in sum(of(oneof.name), of(oneof.options))
        }
        let names = of(message.fullName) * (2 + 2 * message.members.extensions.count)
        return sum(
            symbol, names, oneofs, of(message.fields, each: of), of(message.members), of(message.options),
            of(message.reserved + message.extensionRanges, each: of))
    }

    private static func of(_ type: EnumType) -> Int {
        let values = of(type.values) { (value: EnumType.Value) in sum(of(value.name), of(value.options)) }
        return sum(
            symbol, of(type.name), of(type.fullName), values, of(type.options), of(type.reserved, each: of))
    }

    private static func of(_ field: Field) -> Int {
        sum(of(field.name), of(field.type.written), of(field.options), of(field.mapFields, each: of))
    }

    private static func of(_ method: Service.Method) -> Int {
        sum(of(method.name), of(method.input.written), of(method.output.written), of(method.options))
    }

    private static func of(_ statement: RangeStatement) -> Int {
        sum(of(statement.ranges) { _ in 0 }, of(statement.names, each: of), of(statement.options))
    }

    private static func sum(_ sizes: Int...) -> Int { sizes.reduce(0, +) }
}

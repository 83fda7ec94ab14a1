import ClientRuntime

extension JSON {
    static func strings(_ values: some Sequence<String>) -> JSON { .array(values.map { .string($0) }) }
    static func ints(_ values: some Sequence<Int32>) -> JSON { .array(values.map { .int(Int64($0)) }) }
}

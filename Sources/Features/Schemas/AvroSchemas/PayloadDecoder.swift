import JSONValues
import SchemaModel
import Vocabulary

/// Converts a binary payload to Avro's JSON encoding. Logical types appear as their underlying types.
struct PayloadDecoder {
    private let graph: TypeGraph
    private var reader: BinaryReader
    private var output: String = ""
    /// Validation skips records without bytes, so it has not limited their depth.
    private var recordDepth: Int = 0

    /// Every value adds to the output, whose limit therefore limits the work.
    static func decode(validated payload: UnsafeRawBufferPointer, graph: TypeGraph, isRawBytes: Bool)
        throws(Violation) -> String
    {
        var decoder = PayloadDecoder(graph: graph, reader: BinaryReader(payload))
        if isRawBytes { try decoder.append(latin1: payload) } else { try decoder.value(graph.root) }
        try decoder.checkSize()
        return decoder.output
    }

    private mutating func value(_ type: Int) throws(Violation) {
        try checkSize()
        switch graph[type].kind {
        case .null: output += "null"
        case .boolean: output += String(try reader.boolean())
        case .int, .long: output += String(try reader.long())
        case .float:
            let bits = try reader.take(4).loadUnaligned(as: UInt32.self)
            output += JSON.float(Float(bitPattern: UInt32(littleEndian: bits))).javaText
        case .double:
            let bits = try reader.take(8).loadUnaligned(as: UInt64.self)
            output += JSON.number(Double(bitPattern: UInt64(littleEndian: bits))).javaText
        case .bytes: try append(latin1: reader.bytes())
        case .fixed: try append(latin1: reader.take(graph[type].fixedSize))
        case .string: try string()
        case .enum:
            let symbols = graph[type].symbols
            Escape.appendJSON(symbols[try reader.symbol(of: symbols.count)], to: &output)
        case .array, .map: try collection(of: graph[type].children[0], isMap: graph[type].kind == .map)
        case .record:
            guard recordDepth < SchemaLimits.depth else { throw .tooDeep }
            recordDepth += 1
            defer { recordDepth -= 1 }
            output += "{"
            for (position, field) in graph[type].fields.enumerated() {
                if position > 0 { output += "," }
                try member(field.name, field.type)
            }
            output += "}"
        case .union:
            let branches = graph[type].children
            let branch = branches[try reader.branch(of: branches.count)]
            if graph[branch].kind == .null { return try value(branch) }
            output += "{"
            try member(graph[branch].name.full, branch)
            output += "}"
        }
    }

    private mutating func member(_ name: String, _ type: Int) throws(Violation) {
        Escape.appendJSON(name, to: &output)
        output += ":"
        try value(type)
    }

    private mutating func collection(of element: Int, isMap: Bool) throws(Violation) {
        output += isMap ? "{" : "["
        var separator = ""
        while let block = try reader.block() {
            try checkSize(adding: 2 * block.count)
            for _ in 0..<block.count {
                output += separator
                separator = ","
                if isMap {
                    try string()
                    output += ":"
                }
                try value(element)
            }
        }
        output += isMap ? "}" : "]"
    }

    private mutating func string() throws(Violation) {
        let bytes = try reader.bytes()
        try checkSize(adding: bytes.count)
        Escape.appendJSON(String(decoding: bytes, as: UTF8.self), to: &output)
    }

    private mutating func append(latin1 bytes: UnsafeRawBufferPointer) throws(Violation) {
        try checkSize(adding: bytes.count)
        Escape.appendJSON(String(decoding: bytes.map { UInt16($0) }, as: UTF16.self), to: &output)
    }

    private func checkSize(adding count: Int = 0) throws(Violation) {
        guard output.utf8.count + count <= SchemaLimits.decodedBytes else { throw .tooLarge }
    }
}

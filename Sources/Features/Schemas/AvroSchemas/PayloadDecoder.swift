import JSONValues
import SchemaModel
import Vocabulary

/// Converts a binary payload to Avro's JSON encoding. Logical types appear in the forms of `LogicalType`.
struct PayloadDecoder {
    private let graph: TypeGraph
    private var reader: BinaryReader
    private var budget: WorkBudget
    private var output: [UInt8] = []
    /// Validation skips records without bytes, so it has not limited their depth.
    private var recordDepth: Int = 0

    /// Every value adds to the output, whose limit therefore limits the work.
    static func decode(validated payload: UnsafeRawBufferPointer, graph: TypeGraph, isRawBytes: Bool)
        throws(Violation) -> String
    {
        var decoder = PayloadDecoder(
            graph: graph, reader: BinaryReader(payload), budget: WorkBudget(payloadBytes: payload.count))
        if isRawBytes { try decoder.append(payload, of: graph.root) } else { try decoder.value(graph.root) }
        try decoder.checkSize()
        return String(decoding: decoder.output, as: UTF8.self)
    }

    private mutating func value(_ type: Int) throws(Violation) {
        try checkSize()
        switch graph[type].kind {
        case .null: output.append(text: "null")
        case .boolean: output.append(text: String(try reader.boolean()))
        case .int, .long:
            let number = try reader.long()
            guard case .temporal(let format)? = graph[type].logicalType else {
                output.append(text: String(number))
                break
            }
            append(text: format.text(of: Int64(number)), orRaw: .int(Int64(number)))
        case .float:
            let bits = try reader.take(4).loadUnaligned(as: UInt32.self)
            output.append(text: JSON.float(Float(bitPattern: UInt32(littleEndian: bits))).javaText)
        case .double:
            let bits = try reader.take(8).loadUnaligned(as: UInt64.self)
            output.append(text: JSON.number(Double(bitPattern: UInt64(littleEndian: bits))).javaText)
        case .bytes: try append(reader.bytes(), of: type)
        case .fixed: try append(reader.take(graph[type].fixedSize), of: type)
        case .string:
            let text = try string()
            let isValid = graph[type].logicalType == nil || UUIDText.bytes(of: text) != nil
            append(text: isValid ? text : nil, orRaw: .string(text))
        case .enum:
            let symbols = graph[type].symbols
            Escape.appendJSON(symbols[try reader.symbol(of: symbols.count)], to: &output)
        case .array, .map: try collection(of: graph[type].children[0], isMap: graph[type].kind == .map)
        case .record:
            guard recordDepth < SchemaLimits.depth else { throw .tooDeep }
            recordDepth += 1
            defer { recordDepth -= 1 }
            output.append(UInt8(ascii: "{"))
            let fields: [AvroField] = graph[type].fields
            for position in fields.indices {
                if position > 0 { output.append(UInt8(ascii: ",")) }
                output += fields[position].jsonKey
                try value(fields[position].type)
            }
            output.append(UInt8(ascii: "}"))
        case .union:
            let position: Int = try reader.branch(of: graph[type].children.count)
            let branch: Int = graph[type].children[position]
            if graph[branch].kind == .null { return output.append(text: "null") }
            output.append(UInt8(ascii: "{"))
            try member(graph[branch].name.full, branch)
            output.append(UInt8(ascii: "}"))
        }
    }

    private mutating func member(_ name: String, _ type: Int) throws(Violation) {
        Escape.appendJSON(name, to: &output)
        output.append(UInt8(ascii: ":"))
        try value(type)
    }

    private mutating func collection(of element: Int, isMap: Bool) throws(Violation) {
        output.append(text: isMap ? "{" : "[")
        var separator = ""
        while let block = try reader.block() {
            try checkSize(adding: 2 * block.count)
            for _ in 0..<block.count {
                output.append(text: separator)
                separator = ","
                if isMap { try member(string(), element) } else { try value(element) }
            }
        }
        output.append(text: isMap ? "}" : "]")
    }

    private mutating func string() throws(Violation) -> String {
        let bytes = try reader.bytes()
        try checkSize(adding: bytes.count)
        return String(decoding: bytes, as: UTF8.self)
    }

    private mutating func append(_ buffer: UnsafeRawBufferPointer, of type: Int) throws(Violation) {
        try checkSize(adding: buffer.count)
        let bytes = Array(buffer)
        guard let logicalType = graph[type].logicalType else {
            return JSON.latin1(bytes).write(&output)
        }
        var significant = bytes
        if case .decimal = logicalType, graph[type].kind == .fixed {
            significant = DecimalNumber.shortened(bytes)
        }
        let text = try logicalType.text(of: significant, budget: &budget)
        append(text: text, orRaw: .latin1(bytes))
    }

    /// - Parameter text: nil for a value that its logical type does not have.
    private mutating func append(text: String?, orRaw raw: @autoclosure () -> JSON) {
        (text.map(JSON.string) ?? .object([(LogicalType.rawMember, raw())])).write(&output)
    }

    private func checkSize(adding count: Int = 0) throws(Violation) {
        guard output.count + count <= SchemaLimits.decodedBytes else { throw .tooLarge }
    }
}

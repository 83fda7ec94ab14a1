import ProtobufSchemas
import SchemaModel

let proto3: String = "syntax = 'proto3';"

/// Every kind of proto2 declaration, in no particular order.
let sample: String = #"""
    syntax = "proto2"; package shop; // A comment.
    import "google/protobuf/descriptor.proto";
    enum State { OPEN = 1; SHUT = 0x2; }
    service Orders { rpc Watch(Order) returns (stream Order) { option deprecated = true; } }
    message Order {
      map<string, Item> by_name = 4;
      message Item { reserved 7, 3 to 5; optional float price = 1 [default = 1.50]; }
      required int32 id = 1;
      oneof payer { bytes token = 9 [default = "\0\xff"]; string user = 8; }
      repeated Item items = 2;
      repeated State states = 3 [packed = true, deprecated = true];
      optional group Note = 5 { optional Order about = 1; }
      repeated fixed32 codes = 6;
      extensions 100 to max;
    }
    extend Order { optional sint32 rank = 100; }
    """#

func schema(_ text: String, imports: KeyValuePairs<String, String> = [:]) throws(InvalidSchema)
    -> ProtobufSchema
{
    try ProtobufSchema(text: text, imports: imports.map { SchemaImport(name: $0, text: $1) }, isNew: true)
}

func refusal(_ text: String, imports: KeyValuePairs<String, String> = [:]) -> String {
    do { _ = try schema(text, imports: imports) } catch { return error.reason }
    return "accepted"
}

func changes(from writer: ProtobufSchema, to reader: ProtobufSchema, steps: Int = 1000) throws
    -> String
{
    var budget = WorkBudget(steps: steps)
    return try reader.incompatibilities(reading: writer, lenient: false, budget: &budget)
        .map { $0.prefix { $0 != ":" } }.joined(separator: ", ")
}

func bytes(_ hex: String) -> [UInt8] { hex.split(separator: " ").map { UInt8($0, radix: 16)! } }

/// A length-delimited field of less than 16 KiB.
func field(_ number: UInt8, _ value: some Collection<UInt8>) -> [UInt8] {
    let header: [UInt8] = [number << 3 | 2, UInt8(value.count & 0x7F) | 0x80, UInt8(value.count >> 7)]
    return header + value
}

extension ProtobufSchema {
    func verdict(_ payload: [UInt8]) -> String {
        var budget = WorkBudget(payloadBytes: payload.count)
        do { try payload.withUnsafeBytes { try validate($0, budget: &budget) } } catch { return "\(error)" }
        return "valid"
    }

    /// From its descriptor.
    func reloaded() throws -> ProtobufSchema { try schema(text(format: "serialized") ?? "") }

    func json(_ payload: [UInt8]) throws -> String { try payload.withUnsafeBytes { try decode($0) } }

    func payload(_ json: String, message: String? = nil) throws -> [UInt8] {
        try encode(json: Array(json.utf8), message: message)
    }
}

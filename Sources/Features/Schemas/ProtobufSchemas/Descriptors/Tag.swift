/// Field numbers in google/protobuf/descriptor.proto and type.proto.
enum Tag {
    typealias Members = (messages: Int, enums: Int, extensions: Int)

    /// Of every kind of declaration.
    static let name: Int = 1

    enum File {
        static let members: Members = (messages: 4, enums: 5, extensions: 7)
        static let package: Int = 2
        static let imports: Int = 3
        static let services: Int = 6
        static let options: Int = 8
        static let publicImports: Int = 10
        static let weakImports: Int = 11
        static let syntax: Int = 12
        static let edition: Int = 14
        static let optionImports: Int = 15
    }

    enum Message {
        static let members: Members = (messages: 3, enums: 4, extensions: 6)
        static let fields: Int = 2
        static let extensionRanges: Int = 5
        static let options: Int = 7
        static let oneofs: Int = 8
        static let reservedRanges: Int = 9
        static let reservedNames: Int = 10
        static let visibility: Int = 11
    }

    enum Field {
        static let extendee: Int = 2
        static let number: Int = 3
        static let label: Int = 4
        static let kind: Int = 5
        static let typeName: Int = 6
        static let defaultValue: Int = 7
        static let options: Int = 8
        static let oneof: Int = 9
        static let jsonName: Int = 10
        static let proto3Optional: Int = 17
    }

    enum Oneof {
        static let options: Int = 2
    }

    enum Range {
        static let start: Int = 1
        static let end: Int = 2
        static let options: Int = 3
    }

    enum Enum {
        static let values: Int = 2
        static let options: Int = 3
        static let reservedRanges: Int = 4
        static let reservedNames: Int = 5
        static let visibility: Int = 6
    }

    enum EnumValue {
        static let number: Int = 2
        static let options: Int = 3
    }

    enum Service {
        static let methods: Int = 2
        static let options: Int = 3
    }

    enum Method {
        static let input: Int = 2
        static let output: Int = 3
        static let options: Int = 4
        static let streamsInput: Int = 5
        static let streamsOutput: Int = 6
    }

    enum Options {
        static let debugRedact: Int = 16
    }

    enum TypeMessage {
        static let fields: Int = 2
        static let oneofs: Int = 3
        static let options: Int = 4
    }

    enum TypeField {
        static let kind: Int = 1
        static let cardinality: Int = 2
        static let number: Int = 3
        static let name: Int = 4
        static let typeURL: Int = 6
        static let oneof: Int = 7
        static let jsonName: Int = 10
    }
}

import AvroSchemas
import SchemaModel
import Testing
import Vocabulary

private func logical(_ name: String, _ type: String, _ attributes: String = "") -> String {
    "{'type':'\(type)','logicalType':'\(name)'\(attributes)}"
}

private let money: String = logical("decimal", "bytes", ",'precision':9,'scale':2")
private let fixedMoney: String = fixed(size: 3, ",'logicalType':'decimal','precision':6,'scale':2")
private let bigDecimal: String = logical("big-decimal", "bytes")
private let date: String = logical("date", "int")
private let time: String = logical("time-millis", "int")
private let timestamp: String = logical("timestamp-millis", "long")
private let localTimestamp: String = logical("local-timestamp-micros", "long")
private let uuid: String = logical("uuid", "string")
private let fixedUUID: String = fixed(size: 16, ",'logicalType':'uuid'")
private let duration: String = fixed(size: 12, ",'logicalType':'duration'")

/// Each type is a record's field, because top-level bytes have no length.
@Suite struct LogicalTypeTests {
    private static let exact: [(String, [UInt8], String)] = [
        (money, [4, 0x04, 0xE2], "'12.50'"), (money, [2, 0], "'0.00'"), (money, [2, 0x80], "'-1.28'"),
        (money, [4, 0, 0x80], "'1.28'"), (money, [4, 0xFF, 0x80], "'-01.28'"),
        (money, [0], "{'$raw':''}"), (money, [10, 49, 50, 46, 53, 48], "{'$raw':'12.50'}"),
        (fixedMoney, [0xFF, 0xFF, 0xFB], "'-0.05'"), (bigDecimal, [8, 4, 0x04, 0xE2, 4], "'12.50'"),
        (bigDecimal, [6, 2, 12, 5], "'12E3'"), (date, [1], "'1969-12-31'"), (time, [2], "'00:00:00.001'"),
        (time, [1], "{'$raw':-1}"), (timestamp, [1], "'1969-12-31T23:59:59.999Z'"),
        (localTimestamp, [2], "'1970-01-01T00:00:00.000001'"),
        (
            logical("timestamp-nanos", "long"), Array(repeating: 255, count: 9) + [1],
            "'1677-09-21T00:12:43.145224192Z'"
        ),
        (fixedUUID, Array(0..<16), "'00010203-0405-0607-0809-0a0b0c0d0e0f'"),
        (uuid, [2, 97], "{'$raw':'a'}"),
        (duration, [1, 0, 0, 0, 2, 0, 0, 0, 0xBC, 0x0B, 0, 0], "'P1M2DT3.004S'"),
        (array(of: "['null',\(money)]"), [2, 2, 2, 1, 0], "[{'bytes':'0.01'}]"),
        (map(of: date), [2, 2, 97, 0, 0], "{'a':'1970-01-01'}"),
        // These annotations are invalid.
        (logical("decimal", "bytes", ",'precision':1,'scale':2"), [2, 49], "{'$raw':'1'}"),
        (logical("decimal", "bytes"), [2, 49], "{'$raw':'1'}"), (logical("date", "long"), [2], "1"),
        (fixed(size: 1, ",'logicalType':'decimal','precision':3"), [49], "{'$raw':'1'}"),
    ]

    @Test(arguments: exact) func textAndBytesCorrespond(type: String, payload: [UInt8], text: String) throws {
        let schema: AvroSchema = try parse(record(type))
        #expect(try schema.decoded(payload) == json("{'f0':\(text)}"))
        #expect(try schema.encoded("{'f0':\(text)}") == payload)
    }

    private static let spellings: [(String, String, String)] = [
        (money, "12.5", "'12.50'"), (money, "12", "'12.00'"), (money, "'+1.250000e1'", "'12.50'"),
        (money, #"'\u0004â'"#, "'12.50'"), (money, "'-0'", "'0.00'"), (fixedMoney, "'007'", "'7.00'"),
        (
            logical("decimal", "bytes", ",'precision':50,'scale':25"),
            "-1234567890123456789012345.6789012345678901234567891",
            "'-1234567890123456789012345.6789012345678901234567891'"
        ),
        (timestamp, "'2024-03-01 00:30+01:00'", "'2024-02-29T23:30:00.000Z'"),
        (timestamp, "1000", "'1970-01-01T00:00:01.000Z'"), (duration, "'P1Y1WT1M'", "'P12M7DT60.000S'"),
        ("['null',\(money)]", "12.5", "{'bytes':'12.50'}"),
        ("['bytes',\(fixedMoney)]", "'1.5'", "{'F':'1.50'}"),
        ("['double',\(money)]", "0.1", "{'bytes':'0.10'}"),
    ]

    @Test(arguments: spellings) func otherSpellingsKeepTheValue(type: String, text: String, shown: String)
        throws
    {
        let schema: AvroSchema = try parse(record(type))
        #expect(try schema.decoded(schema.encoded("{'f0':\(text)}")) == json("{'f0':\(shown)}"))
    }

    private static let refused: [(String, String)] = [
        (money, "'12,50'"), (money, "'$5'"), (money, "'abc'"), (money, "''"), (money, #"'5\n'"#),
        (money, "'£'"),
        (money, #"'5\u0000'"#), (money, "12.505"), (money, "10000000"), (money, "'1e999999999999'"),
        (money, "NaN"),
        (fixedMoney, "'abc'"), (date, "'2023-02-29'"), (date, "'0000-01-01'"), (date, "20260131"),
        (time, "'24:00'"), (time, "'12:00:00.0001'"), (timestamp, "'2026-01-31T12:00:00'"),
        (timestamp, "1767225600000000"), (localTimestamp, "'2026-01-31T12:00:00Z'"),
        (logical("timestamp-nanos", "long"), "'2300-01-01T00:00:00Z'"), (uuid, "'abc'"),
        (fixedUUID, "'abcdefghijklmnop'"), (duration, "'P'"), (duration, "'P1.5D'"), (duration, "'PT1200H'"),
    ]

    @Test(arguments: refused) func whatWouldBecomeAnotherValueIsRefused(type: String, text: String) throws {
        let schema: AvroSchema = try parse(record(type))
        let error = #expect(throws: Violation.self) { try schema.encoded("{'f0':\(text)}") }
        #expect(error?.path == ".f0")
    }

    @Test(arguments: [
        logical("decimal", "bytes", ",'precision':64,'scale':127"), logical("decimal", "bytes", ",'scale':2"),
        logical("decimal", "bytes", ",'precision':'9','scale':'2'"),
        "{'type':'bytes','connect.name':'org.apache.kafka.connect.data.Decimal'}",
        "'bytes','logicalType':'decimal','precision':9", "['null','bytes'],'logicalType':'decimal'",
        fixed(size: 5) + ",'logicalType':'decimal'",
    ])
    func anInvalidOrMisplacedDecimalTakesOnlyRawBytes(type: String) throws {
        let schema: AvroSchema = try parse(record(type, "'bytes'"))
        let error = #expect(throws: Violation.self) { try schema.encoded("{'f0':'12.50','f1':''}") }
        #expect(error?.path == ".f0")
        let payload: [UInt8] = try schema.encoded("{'f0':{'$raw':'12.50'},'f1':'a'}")
        #expect(payload.suffix(7) == [49, 50, 46, 53, 48, 2, 97])
    }

    @Test func defaultsStayInAvrosOwnEncoding() throws {
        let schema: AvroSchema = try parse(record("\(money),'default':'12'", "\(date),'default':1"))
        #expect(try schema.decoded(schema.encoded("{}")) == json("{'f0':'125.94','f1':'1970-01-02'}"))
    }

    @Test func aTopLevelDecimalHasNoLength() throws {
        #expect(try parse(money).encoded("12.5") == [0x04, 0xE2])
        #expect(try parse(money).decoded([0x04, 0xE2]) == json("'12.50'"))
    }

    @Test(arguments: [money, bigDecimal, logical("decimal", "bytes", ",'precision':900,'scale':300")])
    func whatIsShownGivesTheSameBytes(type: String) throws {
        let schema: AvroSchema = try parse(type)
        var random: SeededGenerator = SeededGenerator(seed: 1)
        let alphabet: [UInt8] = [0, 0, 1, 2, 4, 0x31, 0x7F, 0x80, 0xFF, 0xFF]
        for _ in 0..<500 {
            let payload: [UInt8] = (0..<random.next() % 12).map { _ in alphabet[Int(random.next() % 10)] }
            #expect(try schema.encode(json: Array(schema.decoded(payload).utf8), message: nil) == payload)
        }
    }

    @Test func aHugeDecimalReachesTheWorkLimit() throws {
        let schema: AvroSchema = try parse(logical("decimal", "bytes", ",'precision':2000000000"))
        let payload: [UInt8] = Array(repeating: 1, count: 100_000)
        let encoding = #expect(throws: Violation.self) { try schema.encoded("'1e1999999999'") }
        let decoding = #expect(throws: Violation.self) { try schema.decoded(payload) }
        #expect(encoding?.isOverLimit == true && decoding?.isOverLimit == true)
    }
}

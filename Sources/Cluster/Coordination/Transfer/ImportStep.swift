package import Vocabulary

/// One request of an import, and its entry in the log. A step can be repeated after a lost connection.
package enum ImportStep: Hashable, Sendable {
    /// Discards whatever any session has staged.
    case begin
    /// Parents come before their children. `areExisting` marks the ancestors that the cluster already has.
    case stage([ArchivedZnode], areExisting: Bool)
    /// Makes all `count` staged znodes visible at once. Zxids continue from at least `zxid`.
    case publish(count: Int64, zxid: Int64)

    /// Heartbeats wait while a step is applied.
    package static let nodesMax: Int = 2000
    /// A session id has room for 56 bits of a zxid.
    package static let zxidMax: Int64 = 1 << 55

    /// Never reused, never renumbered.
    private enum StepType: UInt64 {
        case begin = 1
        case stage = 2
        case publish = 3
    }

    /// The zxid that this step has in place of `zxid`.
    func raising(_ zxid: Int64) -> Int64 {
        if case .publish(_, let lowest) = self { max(zxid, lowest) } else { zxid }
    }

    package func encode() -> [UInt8] {
        var out = FieldWriter()
        encode(to: &out)
        return out.bytes
    }

    package init(decoding bytes: [UInt8]) throws(FieldError) {
        var input = FieldReader(slice: bytes[...])
        try self.init(from: &input)
        try input.end()
    }

    func encode(to out: inout FieldWriter) {
        switch self {
        case .begin: out.put(type: StepType.begin)
        case .stage(let nodes, let areExisting):
            out.put(type: StepType.stage)
            out.put(nodes) { $1.encode(to: &$0) }
            out.put(areExisting)
        case .publish(let count, let zxid):
            out.put(type: StepType.publish)
            out.put(zigzag: count)
            out.put(zigzag: zxid)
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(StepType.self) {
        case .begin: self = .begin
        case .stage: self = .stage(try ArchivedZnode.list(from: &input), areExisting: try input.boolean())
        case .publish: self = .publish(count: try input.zigzag64(), zxid: try input.zigzag64())
        }
    }
}

package import Vocabulary

/// What record values hold.
package enum PayloadKind: Sendable {
    case random, zeros
    /// That fraction of each value repeats and so compresses well; the rest is random.
    case compressible(Double)

    package func fill(_ count: Int, using chance: inout SeededGenerator) -> [UInt8] {
        switch self {
        case .zeros: return [UInt8](repeating: 0, count: count)
        case .random:
            return (0...count / 8).map { _ in chance.next() }.withUnsafeBytes {
                Array($0).dropLast(8 - count % 8)
            }
        case .compressible(let fraction):
            let plain = Array("{\"customer\":12345,\"state\":\"shipped\",\"item\":\"needle\"} ".utf8)
            let repeated = Int(Double(count) * fraction)
            let start = (0..<repeated).map { plain[$0 % plain.count] }
            return start + Self.random.fill(count - repeated, using: &chance)
        }
    }
}

package import Vocabulary

/// What record values hold.
package enum PayloadKind: Sendable {
    case random, zeros
    /// That fraction of each value repeats and so compresses well; the rest is random.
    case compressible(Double)

    package func fill(_ count: Int, using chance: inout SeededGenerator) -> [UInt8] {
        switch self {
        case .zeros: return [UInt8](repeating: 0, count: count)
        case .random: return (0..<count).map { _ in UInt8.random(in: .min ... .max, using: &chance) }
        case .compressible(let fraction):
            let plain = Array("{\"customer\":12345,\"state\":\"shipped\",\"item\":\"needle\"} ".utf8)
            let repeated = Int(Double(count) * fraction)
            let start = (0..<repeated).map { plain[$0 % plain.count] }
            return start + (repeated..<count).map { _ in UInt8.random(in: .min ... .max, using: &chance) }
        }
    }
}

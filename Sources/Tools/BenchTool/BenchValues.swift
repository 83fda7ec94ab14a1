import ArgumentParser
import BenchLoad
import CommandSupport

/// `5000` or `5k` records a second, or `100MB` a second.
enum Rate: ExpressibleByArgument {
    case records(Double)
    case bytes(Double)

    /// In records a second. It keeps a schedule from overflowing.
    static let range: ClosedRange<Double> = 1e-6...1e9

    init?(argument: String) {
        if argument.hasSuffix("B") {
            guard let size = ByteSize(argument: argument), size.bytes > 0 else { return nil }
            self = .bytes(Double(size.bytes))
            return
        }
        let isThousands = argument.hasSuffix("k")
        guard let number = Double(isThousands ? String(argument.dropLast()) : argument), number > 0 else {
            return nil
        }
        self = .records(isThousands ? number * 1000 : number)
    }

    func recordsPerSecond(recordBytes: Int) -> Double {
        let rate =
            switch self {
            case .records(let number): number
            case .bytes(let number): number / Double(max(1, recordBytes))
            }
        return min(max(rate, Self.range.lowerBound), Self.range.upperBound)
    }

    var description: String {
        switch self {
        case .records(let number): "\(number) records/s"
        case .bytes(let number): "\(number / 1e6) MB/s"
        }
    }
}

extension PayloadKind: ExpressibleByArgument {
    package init?(argument: String) {
        let parts = argument.split(separator: ":", maxSplits: 1)
        switch parts.first {
        case "random" where parts.count == 1: self = .random
        case "zeros" where parts.count == 1: self = .zeros
        case "compressible":
            let fraction = parts.count == 2 ? Double(parts[1]) : 0.5
            guard let fraction, (0...1).contains(fraction) else { return nil }
            self = .compressible(fraction)
        default: return nil
        }
    }

    var description: String {
        switch self {
        case .random: "random"
        case .zeros: "zeros"
        case .compressible(let fraction): "compressible:\(fraction)"
        }
    }
    package var defaultValueDescription: String { description }
}

extension ZnodeWorkload: ExpressibleByArgument {
    package init?(argument: String) {
        if let operation = ZnodeOperation.allCases.first(where: { $0.name == argument }) {
            self = .only(operation)
            return
        }
        let parts = argument.split(separator: ":", maxSplits: 1)
        guard parts.first == "mix" else { return nil }
        let gets = parts.count == 2 ? Double(parts[1]) : 0.9
        guard let gets, (0...1).contains(gets) else { return nil }
        self = .mix(gets: gets)
    }

    var description: String {
        switch self {
        case .only(let operation): operation.name
        case .mix(let gets): "mix:\(gets)"
        }
    }
}

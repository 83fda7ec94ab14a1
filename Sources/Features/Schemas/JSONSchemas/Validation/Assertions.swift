import JSONValues
import SchemaModel
import Vocabulary

/// Checks the rules that have no subschemas.
struct Assertions {
    let patterns: PatternTable
    let tokens: JSONTokens

    /// Not inlined, to keep the validator's recursive stack frames small.
    @inline(never)
    func check(_ rule: Rule, _ value: JSONToken, _ budget: inout WorkBudget) throws(Violation) -> Verdict {
        switch rule {
        case .never: return .mismatch
        case .values(let set, _):
            guard set.types.contains(value.type) else { return .mismatch }
            guard value.kind == .string else {
                return Verdict(set.others.contains(try identity(of: value, &budget)))
            }
            try budget.charge(value.count / 32)
            return Verdict(set.strings[tokens.bytes(of: value)] != nil)
        case .limit(let limit, let keyword) where value.type == .number:
            try budget.charge(value.count / 16)
            return compare(value, with: limit, keyword)
        case .multipleOf(let divisor) where value.type == .number:
            guard divisor.isUsableDivisor else { return .unknown }
            try budget.charge(value.count / 4 + divisor.digitCount)
            return Verdict(
                value.kind != .nonFinite && Decimal(literal: tokens.bytes(of: value)).isMultiple(of: divisor))
        case .size(let limit, let keyword) where keyword.constrainedType == value.type:
            var size = value.count
            // A character has one to four bytes, which often settles it.
            if value.kind == .string, (size / 4...size).contains(limit) {
                try budget.charge(size / 32)
                size = tokens.bytes(of: value).count { $0 & 0xC0 != 0x80 }
            }
            let isMinimum = keyword == .minLength || keyword == .minItems || keyword == .minProperties
            return Verdict(isMinimum ? size >= limit : size <= limit)
        case .pattern(let pattern) where value.kind == .string:
            return try search(value, for: pattern, &budget)
        case .uniqueItems where value.kind == .array:
            return Verdict(try firstRepeat(in: value, &budget) == nil)
        default: return .match
        }
    }

    /// Why `check` found a mismatch.
    @inline(never)
    func reason(_ rule: Rule, _ value: JSONToken, _ budget: inout WorkBudget) throws(Violation) -> String {
        switch rule {
        case .values(_, let keyword): "the value is not allowed by \(keyword.name)"
        case .limit(let limit, let keyword): "the number violates \(keyword.name) \(limit.text)"
        case .multipleOf(let divisor): "the number is not a multiple of \(divisor.text)"
        case .size(let limit, let keyword): "the \(value.type.name) violates \(keyword.name) \(limit)"
        case .pattern: "the string does not match the pattern"
        case .uniqueItems: "item \(try firstRepeat(in: value, &budget) ?? 0) repeats an earlier item"
        default: "the schema allows no value here"
        }
    }

    func search(_ text: JSONToken, for pattern: PatternID, _ budget: inout WorkBudget) throws(Violation)
        -> Verdict
    {
        guard let matcher = patterns[pattern] else {
            try budget.charge(1)
            return .unknown
        }
        return Verdict(try matcher.isFound(in: tokens.bytes(of: text), budget: &budget))
    }

    private func compare(_ value: JSONToken, with limit: Decimal, _ keyword: Keyword) -> Verdict {
        if value.kind == .nonFinite {
            let number = tokens.double(of: value)
            return number.isNaN
                ? .unknown : Verdict((number > 0) == (keyword == .minimum || keyword == .exclusiveMinimum))
        }
        let number = Decimal(literal: tokens.bytes(of: value))
        switch keyword {
        case .minimum: return Verdict(number >= limit)
        case .maximum: return Verdict(number <= limit)
        case .exclusiveMinimum: return Verdict(number > limit)
        default: return Verdict(number < limit)
        }
    }

    private func firstRepeat(in array: JSONToken, _ budget: inout WorkBudget) throws(Violation) -> Int? {
        guard array.count > 1 else { return nil }
        try budget.charge(array.count / 64)
        var seen = Set<Int>(minimumCapacity: array.count)
        for index in 0..<array.count {
            let item = tokens.child(index, of: array)
            if seen.insert(try hash(of: item, &budget)).inserted { continue }
            let text = try identity(of: item, &budget)
            for earlier in 0..<index where try identity(of: tokens.child(earlier, of: array), &budget) == text
            { return index }
        }
        return nil
    }

    /// The same for values with the same identity.
    private func hash(of value: JSONToken, _ budget: inout WorkBudget) throws(Violation) -> Int {
        try budget.charge(1 + value.count / 32)
        var hasher = Hasher()
        hasher.combine(value.type)
        switch value.kind {
        case .array:
            for index in 0..<value.count {
                hasher.combine(try hash(of: tokens.child(index, of: value), &budget))
            }
        case .object:
            var sum = 0
            for index in 0..<value.count {
                var member = Hasher()
                member.combine(try hash(of: tokens.name(index, of: value), &budget))
                member.combine(try hash(of: tokens.child(index, of: value), &budget))
                sum &+= member.finalize()
            }
            hasher.combine(sum)
        case .integer, .decimal, .nonFinite: hasher.combine(Value(value, in: tokens).identity)
        default: hasher.combine(bytes: tokens.bytes(of: value))
        }
        return hasher.finalize()
    }

    private func identity(of value: JSONToken, _ budget: inout WorkBudget) throws(Violation) -> ExactText {
        let identity = Value(value, in: tokens).identity
        try budget.charge(value.count / 16 + identity.text.utf8.count / 2)
        return identity
    }
}

extension WorkBudget {
    @inline(__always)
    mutating func charge(_ steps: Int) throws(Violation) {
        guard spend(steps) else { throw Violation(overLimit: "validation exceeded its work limit") }
    }
}

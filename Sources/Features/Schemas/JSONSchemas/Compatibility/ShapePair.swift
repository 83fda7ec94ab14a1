import SchemaModel
import Vocabulary

/// Finds the changes between two shapes that Confluent considers incompatible.
///
/// Like Confluent, it does not look into `if`, `contains`, `propertyNames`, `format`, `$recursiveRef`, or a
/// reference to a reference.
struct ShapePair {
    let comparison: Comparison
    let writer: Shape
    let writers: ShapeTable
    let reader: Shape
    let readers: ShapeTable
    var findings: Findings = Findings()

    mutating func compare() throws(InvalidSchema) {
        switch (writer.combinator, reader.combinator) {
        case (let old?, let new?): return try compareCombinations(old, new)
        case (nil, let new?) where new != .allOf || reader.parts.count == 1:
            for part in reader.parts where try fits(writer, part) { return }
        case (let old?, nil) where old == .allOf || writer.parts.count == 1:
            for part in writer.parts where try fits(part, reader) { return }
        default: break
        }
        guard writer.kind == reader.kind else {
            if writer.kind == .nothing || reader.kind == .anything { return }
            if writer.isConnectBytes, reader.isConnectBytes { return }
            return findings.add("TYPE_CHANGED", "The reader's type differs from the writer's.")
        }
        switch writer.kind {
        case .typed(.object): try compareObjects()
        case .typed(.array): try compareArrays()
        case .typed(.string): compareStrings()
        case .typed(.number): try compareNumbers()
        case .enumeration, .constant: compareValues()
        case .negation: try compareNegations()
        case .reference where writer.target == nil || reader.target == nil:
            if writer[.ref]?.string?.exact == reader[.ref]?.string?.exact { return }
            findings.add("TYPE_CHANGED", "The reader and the writer refer to different external schemas.")
        default: break
        }
    }

    /// Compares subschemas and adds their findings. True if there are none.
    @discardableResult
    mutating func descend(_ old: Value, _ new: Value, at path: @autoclosure () -> String)
        throws(InvalidSchema) -> Bool
    {
        let nested = try comparison.compare(
            writers.shape(of: old), in: writers, readers.shape(of: new), in: readers)
        findings.add(nested, at: path())
        return nested.isEmpty
    }

    mutating func compareLimits(upper: (Keyword, String), lower: (Keyword, String)) {
        for (keyword, type) in [upper, lower] {
            guard let new = reader[keyword]?.number else { continue }
            guard let old = writer[keyword]?.number else {
                findings.add(
                    type + "_ADDED", at: keyword.name, "The reader has a limit that the writer lacks.")
                continue
            }
            if keyword == upper.0, new < old {
                findings.add(
                    type + "_DECREASED", at: keyword.name, "The reader's limit is lower than the writer's.")
            } else if keyword == lower.0, new > old {
                findings.add(
                    type + "_INCREASED", at: keyword.name, "The reader's limit is higher than the writer's.")
            }
        }
    }

    private func fits(_ old: Shape, _ new: Shape) throws(InvalidSchema) -> Bool {
        try comparison.compare(old, in: writers, new, in: readers).isEmpty
    }

    private mutating func compareCombinations(_ old: Keyword, _ new: Keyword) throws(InvalidSchema) {
        let (oldIsSingle, newIsSingle) = (writer.parts.count == 1, reader.parts.count == 1)
        guard
            old == new || new == .anyOf || (oldIsSingle && (newIsSingle || new == .oneOf))
                || (newIsSingle && old == .allOf)
        else {
            return findings.add(
                "COMBINED_TYPE_CHANGED", "The reader has \(new.name) where the writer has \(old.name).")
        }
        let (olds, news) = (writer.distinctParts, reader.distinctParts)
        if news.count > olds.count, new == .allOf {
            findings.add("PRODUCT_TYPE_EXTENDED", "The reader combines more constraints than the writer.")
        } else if news.count < olds.count, old != .allOf {
            findings.add("SUM_TYPE_NARROWED", "The reader has fewer alternatives than the writer.")
        }
        let isCovered = try Matching.coversRows(
            min(olds.count, news.count), columns: max(olds.count, news.count), comparison: comparison
        ) { row, column throws(InvalidSchema) in
            try olds.count <= news.count ? fits(olds[row], news[column]) : fits(olds[column], news[row])
        }
        if isCovered { return }
        findings.add(
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
            "The writer's subschemas cannot be paired with compatible ones of the reader.")
    }

    private mutating func compareNegations() throws(InvalidSchema) {
        guard let old = writer[.not], let new = reader[.not],
            try !comparison.compare(readers.shape(of: new), in: readers, writers.shape(of: old), in: writers)
                .isEmpty
        else { return }
        findings.add("NOT_TYPE_EXTENDED", at: "not", "The reader excludes more than the writer.")
    }

    private mutating func compareValues() {
        // Confluent tells 1 from 1.0, except inside an array or an object in later drafts.
        func values(_ shape: Shape) -> Set<ExactText> {
            Set(
                (shape[.const].map { [$0] } ?? shape[.enum]?.array ?? []).map {
                    readers.isModern && $0.number == nil ? $0.identity : $0.text(.normalized).exact
                })
        }
        let (old, new) = (values(writer), values(reader))
        if old.isSubset(of: new) { return }
        findings.add(
            new.isSubset(of: old) ? "ENUM_ARRAY_NARROWED" : "ENUM_ARRAY_CHANGED",
            at: writer.kind == .constant ? "const" : "enum",
            "The reader lacks a value that the writer allows.")
    }

    private mutating func compareStrings() {
        compareLimits(upper: (.maxLength, "MAX_LENGTH"), lower: (.minLength, "MIN_LENGTH"))
        let old = writer[.pattern]?.string
        guard let new = reader[.pattern]?.string, new.exact != old?.exact else { return }
        findings.add(
            old == nil ? "PATTERN_ADDED" : "PATTERN_CHANGED", at: "pattern",
            "The reader has a pattern that the writer lacks.")
    }

    private mutating func compareNumbers() throws(InvalidSchema) {
        compareLimits(upper: (.maximum, "MAXIMUM"), lower: (.minimum, "MINIMUM"))
        compareLimits(
            upper: (.exclusiveMaximum, "EXCLUSIVE_MAXIMUM"), lower: (.exclusiveMinimum, "EXCLUSIVE_MINIMUM"))
        let old = writer[.multipleOf]?.number
        if let new = reader[.multipleOf]?.number, old?.isMultiple(of: new) != true {
            if old != nil, new.digitCount > Decimal.divisorDigitsMax {
                throw InvalidSchema(
                    "Cannot compare a multipleOf of more than \(Decimal.divisorDigitsMax) significant digits."
                )
            }
            let change = old.map { new.isMultiple(of: $0) ? "EXPANDED" : "CHANGED" } ?? "ADDED"
            findings.add(
                "MULTIPLE_OF_" + change, at: "multipleOf",
                "The writer allows numbers that the reader's factor does not divide.")
        }
        if reader[.type]?.string == "integer", writer[.type]?.string != "integer" {
            findings.add("TYPE_NARROWED", "The reader needs an integer, but the writer allows any number.")
        }
    }
}

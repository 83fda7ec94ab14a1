import Glibc

/// A value or a member's name in `JSONTokens`.
@usableFromInline package struct JSONToken {
    @usableFromInline package enum Kind: UInt8 {
        case null, `false`, `true`, string, array, object
        /// Of any size, without a fraction or an exponent.
        case integer
        case decimal
        /// `NaN` or an infinity, which Python writes and Confluent reads.
        case nonFinite
    }

    @usableFromInline let offset: UInt32
    @usableFromInline let length: UInt32
    @usableFromInline package let kind: Kind

    /// Of a container's items or members, or of a scalar's bytes.
    @inlinable package var count: Int { Int(length) }
    /// Differs between tokens of one kind, unless both are empty.
    @inlinable package var id: Int { Int(offset) << 32 | Int(length) }
    @inlinable package var isContainer: Bool { kind == .array || kind == .object }
}

/// A JSON text as one array of tokens, with no allocation per value. Unlike Jansson, it keeps numbers as they
/// are written, and accepts what Jackson accepts in Confluent's registry:
///
/// - A repeated name has its first position and its last value.
/// - A byte order mark is skipped, and an unpaired surrogate becomes U+FFFD.
/// - `NaN` and the infinities are numbers.
@usableFromInline package final class JSONTokens {
    package struct Syntax {
        let depthMax: Int
        let allowsComments: Bool
        let ignoresTrailingText: Bool
        /// Refuses a repeated name and an unpaired surrogate, which would lose a part of the text.
        package var isLossless: Bool = false

        package init(depthMax: Int, allowsComments: Bool = false, ignoresTrailingText: Bool = false) {
            self.depthMax = depthMax
            self.allowsComments = allowsComments
            self.ignoresTrailingText = ignoresTrailingText
        }
    }

    package let root: JSONToken
    /// The children of a container are adjacent. In an object, names and values alternate.
    @usableFromInline let tokens: [JSONToken]
    /// A copy of the text, in which strings are unescaped.
    @usableFromInline let storage: UnsafeMutableRawBufferPointer

    /// An error never quotes the text.
    package init(_ text: UnsafeRawBufferPointer, syntax: Syntax) throws(JSON.SyntaxError) {
        let copy = UnsafeMutableRawBufferPointer.allocate(
            byteCount: text.count + JSONScanner.padding, alignment: 8)
        copy.copyMemory(from: text)
        memset(copy.baseAddress! + text.count, 0, JSONScanner.padding)
        var scanner = JSONScanner(padded: copy, syntax: syntax)
        do { root = try scanner.document() } catch {
            copy.deallocate()
            let (before, newline) = (text.prefix(scanner.position), UInt8(ascii: "\n"))
            throw JSON.SyntaxError(
                reason: error.reason(in: syntax), line: 1 + before.count { $0 == newline },
                column: 1 + before.reversed().prefix { $0 != newline }.count { $0 & 0xC0 != 0x80 },
                limit: error.limit)
        }
        tokens = scanner.tokens
        storage = copy
    }

    deinit { storage.deallocate() }

    package var count: Int { tokens.count + 1 }
    /// Without the names of members.
    package var valueCount: Int {
        tokens.reduce(1 + (root.isContainer ? root.count : 0)) { $0 + ($1.isContainer ? $1.count : 0) }
    }
    package var hasNonFinite: Bool { root.kind == .nonFinite || tokens.contains { $0.kind == .nonFinite } }

    /// An item of an array, or the value of a member.
    @inlinable package func child(_ index: Int, of parent: JSONToken) -> JSONToken {
        tokens[Int(parent.offset) + (parent.kind == .object ? 2 * index + 1 : index)]
    }

    @inlinable package func name(_ index: Int, of object: JSONToken) -> JSONToken {
        tokens[Int(object.offset) + 2 * index]
    }

    /// Valid UTF-8, which lives as long as this object.
    @inlinable package func bytes(of scalar: JSONToken) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: storage.baseAddress! + Int(scalar.offset), count: scalar.count)
    }

    package func text(of scalar: JSONToken) -> String { String(decoding: bytes(of: scalar), as: UTF8.self) }

    /// The nearest value, which may be infinite.
    package func double(of number: JSONToken) -> Double { Double(text(of: number)) ?? .nan }
}

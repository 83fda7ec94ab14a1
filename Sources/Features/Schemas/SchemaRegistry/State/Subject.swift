import Vocabulary

/// A subject in its context, written `:.context:name`. Without a name, it is the context itself.
package struct Subject: Hashable, Comparable, Sendable, CustomStringConvertible {
    static let defaultContext: Subject = Subject("")
    /// Holds the defaults of all contexts.
    static let global: Subject = Subject(":.__GLOBAL:")
    static let anyContext: ExactText = "*"
    static let bytesMax: Int = 1024

    let context: ExactText
    let name: ExactText

    package init(context: String, name: String) { (self.context, self.name) = (context.exact, name.exact) }

    /// - Parameter context: applies if the text names none.
    package init(_ text: String, in context: String = ".") {
        guard text.exact.hasPrefix(":.") || text.exact.hasPrefix(":*:") else {
            self.init(context: context, name: text)
            return
        }
        let parts = text.exact.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        self.init(context: parts[1], name: parts.count > 2 ? parts[2] : "")
    }

    package var description: String { isInDefaultContext ? name.text : ":\(context):\(name)" }
    package var isContext: Bool { name.text.isEmpty }
    var isInDefaultContext: Bool { context == "." }
    var wholeContext: Subject { Subject(context: context.text, name: "") }

    /// As by the default naming strategy.
    var isKeyOrValue: Bool {
        ["-key", "-value"].contains { name.text.utf8.reversed().starts(with: $0.utf8.reversed()) }
    }

    /// The topics that it may be named after. A record's name can have hyphens too.
    package var topics: [String] {
        let bytes = name.text.utf8
        let ends = bytes.indices.filter { bytes[$0] == UInt8(ascii: "-") }
        return ends.suffix(isKeyOrValue ? 1 : .max).map { String(decoding: bytes[..<$0], as: UTF8.self) }
    }

    /// Where its settings come from, most specific first.
    var scopes: [Subject] { [self, wholeContext, .global] }

    func hasPrefix(_ prefix: Subject) -> Bool {
        (prefix.context == context || prefix.context == Self.anyContext) && name.hasPrefix(prefix.name.text)
    }

    package static func < (a: Subject, b: Subject) -> Bool { (a.context, a.name) < (b.context, b.name) }
}

struct VersionKey: Hashable, Comparable, Sendable {
    let subject: Subject
    let version: Int32

    static func < (a: Self, b: Self) -> Bool { (a.subject, a.version) < (b.subject, b.version) }
}

/// Each context counts its own ids.
struct SchemaID: Hashable, Sendable {
    let context: ExactText
    let number: Int32
}

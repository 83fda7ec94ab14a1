import HTTPClients
import Ports
import Vocabulary

/// A valid key needs no escaping in a URL or in XML, and cannot leave its prefix.
enum ObjectKey {
    /// A storage URL's prefix may have these too.
    static let prefixPunctuation: String = "=+,@:!*'()~$&"

    static func isValid(_ key: some StringProtocol, allowing more: String = "") -> Bool {
        key.utf8.count <= 1024 && Text.isWord(key, punctuation: "-_./" + more)
            && key.split(separator: "/", omittingEmptySubsequences: false).allSatisfy {
                $0 != "" && $0 != "." && $0 != ".."
            }
    }

    static func validate(_ operation: ObjectRequest.Operation) throws(ObjectError) {
        let keys: [String]
        switch operation {
        case .get(_, let range?) where range.lowerBound < 0:
            throw ObjectError(.refused, "the range is negative")
        case .get(let key, _), .put(let key, _): keys = [key]
        case .delete(let all): keys = all
        case .list(let prefix, _), .listDirectories(let prefix):
            if prefix.isEmpty { return }
            guard prefix.hasSuffix("/") else { throw ObjectError(.refused, "a prefix must end with a slash") }
            keys = [String(prefix.dropLast())]
        }
        guard keys.count <= ObjectRequest.keysMax else { throw ObjectError(.refused, "too many keys") }
        if let key = keys.first(where: { !isValid($0) }) {
            throw ObjectError(.refused, "'\(Escape.terminal(key))' is not a valid key")
        }
    }
}

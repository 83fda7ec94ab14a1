import Vocabulary

/// Which names of a request stand there once.
///
/// A name that is repeated is refused, and answered once, where it stands first. So an answer is never longer than what
/// the request names, and a look-up costs the same however many names there are.
struct Mentions<Name: Hashable> {
    enum Mention {
        /// It stands nowhere else.
        case only
        /// The first of several.
        case first
        /// Not the first: answered already.
        case again
    }

    private var mentions: [Name: Mention] = [:]

    init(_ names: [Name]) {
        mentions.reserveCapacity(names.count)
        for name in names where mentions.updateValue(.only, forKey: name) != nil { mentions[name] = .first }
    }

    func isRepeated(_ name: Name) -> Bool { mentions[name] != .only }

    /// To be asked once for each name, in the order of the request.
    mutating func next(_ name: Name) -> Mention {
        guard let mention = mentions[name] else { invariantFailed("a name that the request does not have") }
        if mention == .first { mentions[name] = .again }
        return mention
    }
}
